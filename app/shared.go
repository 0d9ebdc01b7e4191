package app

import (
	"cmp"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/internal/plugins/wiring"
	faultplugin "github.com/iggykafka/gateway/internal/requests/faults"
)

// Several gateways that use the same Iggy streams should have the same configuration. This file
// collects, from the loaded configuration l, the settings that the Iggy backend compares between
// those gateways.

// perGatewayKeys holds the patterns of the keys that are not compared, because each gateway may
// have its own value: its identity, addresses, capacity and monitoring, and how it reaches Iggy.
var perGatewayKeys = []string{
	"node_id", "rack", "faults", "*listen", "*advertise", "scale_out.*", "storage.*", "admin.*", "log.*", "metrics.*", "tracing.*",
	"memory_budget", "*max_connections", "*connection_rate", "shutdown_drain",
	"iggy.address", "iggy.username", "iggy.tls.*", "iggy.connections.*", "iggy.cache_bytes", "iggy.compaction.*", "iggy.standby", "iggy.relay_port", "iggy.accept_*",
}

// iggyOptions returns the options of the Iggy backend that do not come from the iggy section. With
// iggy.standby or scale_out.enabled, l.shared is set, and the names of the plugins are compared too.
// The names are added here because they are known only once fx has wired the modules.
func (l loaded) iggyOptions(plugins wiring.Plugins) iggy.Options {
	shared := cmp.Or(l.shared, new(iggy.SharedSettings))
	if l.Storage.Backend == string(chosen.Iggy) || l.shared != nil {
		shared.Values = l.sharedValues()
	}
	if l.shared != nil {
		// The key faults, which each gateway may set for itself, adds a plugin.
		names := slices.DeleteFunc(slices.Clone(plugins.Names), func(name string) bool { return l.Faults && name == faultplugin.Name })
		shared.Values["plugins"] = sortedList(names)
	}
	return iggy.Options{ProducerExpiration: l.Producer.IDExpiration, Shared: shared}
}

// sharedValues returns the settings to compare, by key. It omits secrets, file paths and
// perGatewayKeys, and adds the names of the listeners.
func (l loaded) sharedValues() map[string]string {
	values := map[string]string{}
	for _, k := range l.keyTree().Keys() {
		if !k.Secret && !k.Path && !slices.ContainsFunc(perGatewayKeys, func(pattern string) bool { return !k.OfPlugin() && matchesKey(pattern, k) }) {
			values[k.Name] = k.String()
		}
	}
	// The default depends on the release, and must not stop a rolling upgrade or its rollback. Only the controller or
	// the active gateway runs its coordinator, so the two can differ meanwhile.
	if !l.setsCoordinator() {
		delete(values, coordinatorKey)
	}
	var listeners []string
	for _, listener := range l.Server.All() {
		listeners = append(listeners, listener.Name)
	}
	values["listeners"] = sortedList(listeners)
	return values
}

func sortedList(names []string) string { return strings.Join(slices.Sorted(slices.Values(names)), ",") }
