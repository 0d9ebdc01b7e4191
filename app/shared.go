package app

import (
	"cmp"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/internal/util/wiring"
)

// ownKeys match the keys in which the gateways of a deployment may differ permanently: their
// identity, addresses, capacity and monitoring, and how they reach Iggy.
var ownKeys = []string{
	"node_id", "*listen", "*advertise", "scale_out.*", "storage.*", "admin.*", "log.*", "metrics.*", "tracing.*",
	"memory_budget", "*max_connections", "*connection_rate", "shutdown_drain",
	"iggy.address", "iggy.username", "iggy.tls.*", "iggy.connections.*", "iggy.cache_bytes", "iggy.compaction.*", "iggy.standby", "iggy.accept_*",
}

// iggyOptions returns what the Iggy backend needs besides its section. A gateway that expects
// others also compares the names of its plugins, which only its graph knows.
func (l loaded) iggyOptions(plugins wiring.Plugins) iggy.Options {
	shared := cmp.Or(l.shared, new(iggy.SharedSettings))
	if l.Storage.Backend == string(chosen.Iggy) || l.shared != nil {
		shared.Values = l.sharedValues()
	}
	if l.shared != nil {
		shared.Values["plugins"] = sortedList(plugins.Names)
	}
	return iggy.Options{ProducerExpiration: l.Producer.IDExpiration, Shared: shared}
}

// sharedValues returns what the gateway compares with the others on its Iggy streams. That
// includes the names of its listeners.
func (l loaded) sharedValues() map[string]string {
	values := map[string]string{}
	for _, k := range l.tree().Keys() {
		if !k.Secret && !k.Path && !slices.ContainsFunc(ownKeys, func(pattern string) bool { return !k.OfPlugin() && matchesKey(pattern, k) }) {
			values[k.Name] = k.String()
		}
	}
	var listeners []string
	for _, at := range l.Server.All() {
		listeners = append(listeners, at.Name)
	}
	values["listeners"] = sortedList(listeners)
	return values
}

func sortedList(names []string) string { return strings.Join(slices.Sorted(slices.Values(names)), ",") }
