package app

import (
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/configs/config"
	"github.com/iggykafka/gateway/internal/program/devmode"
	"github.com/iggykafka/gateway/internal/util/network"
)

// This file implements the key "dev". It changes only keys that the user has not set, which are
// those without an entry in l.origin.

// devOrigin is the origin of the values that development mode has set.
const devOrigin = "default with --dev"

// applyDevDefaults changes the defaults if the key dev is set. Modules can add defaults of their own.
func (l *loaded) applyDevDefaults() error {
	if !l.Dev {
		return nil
	}
	keys := l.keyTree().Keys()
	for _, d := range slices.Concat(l.devDefaults(), l.offer.devDefaults) {
		i := slices.IndexFunc(keys, func(k config.Key) bool { return k.Name == d.Key })
		if i < 0 {
			return fmt.Errorf("dev: a module has a default for the unknown key %s", d.Key)
		}
		if strings.HasSuffix(d.Key, ".listen") {
			d.Value = l.devListen(d.Value)
		}
		if _, set := l.origin[d.Key]; set || keys[i].String() == d.Value {
			continue
		}
		if err := keys[i].Set(d.Value); err != nil {
			return fmt.Errorf("%s: %w (%s)", d.Key, err, devOrigin)
		}
		l.origin[d.Key] = devOrigin
	}
	return nil
}

// devDefaults returns the defaults that suit the rest of the configuration.
func (l loaded) devDefaults() []devmode.Default {
	defaults := []devmode.Default{
		{Key: "groups.initial_rebalance_delay", Value: "200ms"}, // consumers that start together share the first generation
		{Key: "groups.streams_initial_rebalance_delay", Value: "0"},
		{Key: "groups.consumer_heartbeat_interval", Value: "500ms"}, // members get their partitions with a heartbeat
		{Key: "storage.sync", Value: "false"},
		{Key: "topics.accept_any_replication_factor", Value: "true"},
		{Key: "admin.actions", Value: "true"},
		{Key: "admin.listen", Value: l.Admin.Listen}, // only its port may change
	}
	if _, given := l.origin["storage.dir"]; !given || l.Storage.Dir == "" {
		defaults = append(defaults, devmode.Default{Key: "storage.backend", Value: string(chosen.Memory)})
	}
	// Any directory selects the embedded store, so a gateway without one must not show ./data as its default.
	if _, chosenByUser := l.origin["storage.backend"]; !chosenByUser || l.Storage.Backend == string(chosen.Memory) {
		defaults = append(defaults, devmode.Default{Key: "storage.dir", Value: ""})
	}
	for _, listener := range l.Server.All() {
		if host, _, err := net.SplitHostPort(listener.Listen); err == nil && network.Wildcard(host) && !l.ScaleOut.Enabled {
			defaults = append(defaults, devmode.Default{Key: listener.Section + "advertise", Value: server.AdvertiseFromConnection})
		}
	}
	return defaults
}

// devListen adapts the default address of an HTTP listener to the rest of the configuration. If the console and an
// unprotected Kafka listener are on all interfaces, as in a container, this listener uses all interfaces too. If the
// first Kafka listener has port 0, so does this one.
func (c Config) devListen(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	if console, _, err := net.SplitHostPort(c.Admin.Listen); err == nil && network.Wildcard(console) && c.servesAnyone() {
		host = console
	}
	if c.wantsFreePorts() {
		port = "0"
	}
	return net.JoinHostPort(host, port)
}

// wantsFreePorts reports whether the first Kafka listener has port 0.
func (c Config) wantsFreePorts() bool {
	all := c.Server.All()
	return len(all) > 0 && strings.HasSuffix(all[0].Listen, ":0")
}

// devMode describes the mode to modules.
func (l loaded) devMode() devmode.Mode {
	mode := devmode.Mode{On: l.Dev}
	for key, origin := range l.origin {
		if origin == devOrigin {
			mode.Keys = append(mode.Keys, key)
		}
	}
	return mode
}

// logDevDefaults logs what development mode has changed.
func (l loaded) logDevDefaults(log *zap.Logger) {
	if !l.Dev {
		return
	}
	var changed []zap.Field
	for _, k := range l.keyTree().Keys() {
		if l.origin[k.Name] == devOrigin {
			changed = append(changed, zap.String(k.Name, k.String()))
		}
	}
	log.Info("development mode: these defaults have changed, and the console needs a login only if Kafka clients do", changed...)
}

// addressLine returns the line that follows the ready line in development mode: a JSON object with
// every address that the gateway has bound.
func addressLine(bound []server.Bound, others []devmode.Address) string {
	all := map[string]string{"kafka": bound[0].Addr.String()}
	for _, b := range bound[1:] {
		all["listeners."+b.Name] = b.Addr.String()
	}
	for _, a := range others {
		if address := a.Get(); address != "" {
			all[a.Name] = address
		}
	}
	line, _ := json.Marshal(all) // strings cannot fail
	return string(line) + "\n"
}
