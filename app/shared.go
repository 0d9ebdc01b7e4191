package app

import (
	"slices"
	"strings"

	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/internal/util/wiring"
)

// ownKeys match the keys in which the gateways of a deployment may differ for good: their
// identity, addresses, capacity and monitoring, and how they reach Iggy.
var ownKeys = []string{
	"node_id", "*listen", "*advertise", "scale_out.*", "storage.*", "admin.*", "log.*", "metrics.*", "tracing.*",
	"memory_budget", "*max_connections", "*connection_rate", "shutdown_drain",
	"iggy.address", "iggy.username", "iggy.tls.*", "iggy.connections.*", "iggy.cache_bytes", "iggy.compaction.*", "iggy.standby", "iggy.accept_*",
}

// sharedSettings returns what the gateway compares with the others on its Iggy streams. That
// includes the names of its listeners and, if there are modules, of its plugins.
func (l loaded) sharedSettings(modules []fx.Option) *iggy.SharedSettings {
	values := map[string]string{}
	for _, k := range l.tree().Keys() {
		if !k.Secret && !k.Path && !slices.ContainsFunc(ownKeys, func(pattern string) bool { return !k.OfPlugin() && matchesKey(pattern, k) }) {
			values[k.Name] = k.String()
		}
	}
	list := func(key string, names []string) { values[key] = strings.Join(slices.Sorted(slices.Values(names)), ",") }
	var listeners []string
	for _, at := range l.Server.All() {
		listeners = append(listeners, at.Name)
	}
	list("listeners", listeners)
	if modules != nil {
		_ = inspect(modules, func(plugins wiring.Plugins) { list("plugins", plugins.Names) }) // startup reports the error
	}
	return &iggy.SharedSettings{Values: values}
}
