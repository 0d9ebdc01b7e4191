package app

import (
	"context"
	"maps"
	"net"
	"os"
	"slices"
	"strings"

	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/internal/configs/config"
	"github.com/iggykafka/gateway/internal/program/pod"
	"github.com/iggykafka/gateway/internal/standby/relay"
)

// withRouting adds what leads the clients of a shared address to a gateway that serves: a pod's notice
// before it shuts down, and a standby's relay. Call stop after the gateway has stopped.
func withRouting(ctx context.Context, p program, c Config, log *zap.Logger) (routed program, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	podIP := config.Getenv(p.environ, pod.IPVariable)
	if podIP != "" {
		departure := new(pod.Departure)
		p.signals = departure.Delay(ctx, p.signals)
		p.modules = []fx.Option{fx.Options(p.modules...), fx.Supply(departure)}
	}
	relayed := relayConfig(c, podIP)
	if len(relayed.Listeners) == 0 {
		return p, cancel
	}
	r, err := relay.Open(ctx, relayed, log.Named("relay"))
	if err != nil {
		log.Warn("standbys will refuse connections, because the port for relaying them is not available", zap.Error(err))
		return p, cancel
	}
	p.modules = []fx.Option{fx.Options(p.modules...), fx.Supply(r)}
	return p, func() {
		cancel()
		r.Close()
	}
}

// relayConfig selects what a standby relays. Java's HTTP client tries only one address of a name, so that
// always includes the schema registry. Kafka clients try them all, and need it only behind a cluster IP.
func relayConfig(c Config, podIP string) relay.Config {
	if c.Storage.Backend != string(chosen.Iggy) || !c.Iggy.Standby || c.ScaleOut.Enabled {
		return relay.Config{}
	}
	listeners := map[string]string{}
	if c.Registry.Listen != "" && !strings.HasSuffix(c.Registry.Listen, ":0") {
		listeners["registry.listen"] = c.Registry.Listen
	}
	if podIP != "" {
		for _, l := range c.Server.All() {
			listeners[l.Section+"listen"] = l.Listen
		}
		port := pod.RelayPort
		for _, address := range append(slices.Collect(maps.Values(listeners)), c.Admin.Listen) {
			if strings.HasSuffix(address, ":"+pod.RelayPort) {
				port = "0" // a NetworkPolicy may block that one, but the listener can start
			}
		}
		return relay.Config{Listen: net.JoinHostPort(podIP, port), Host: podIP, Listeners: listeners}
	}
	host, _, _ := net.SplitHostPort(c.Registry.Listen) // loading has validated it
	config := relay.Config{Listen: net.JoinHostPort(host, "0"), Host: host, Listeners: listeners}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		config.Host, _ = os.Hostname() // without one, standbys report that they cannot connect
	}
	return config
}
