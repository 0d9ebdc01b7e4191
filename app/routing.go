package app

import (
	"cmp"
	"context"
	"net"
	"os"
	"strconv"
	"strings"

	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/internal/configs/config"
	"github.com/iggykafka/gateway/internal/program/pod"
	"github.com/iggykafka/gateway/internal/standby/relay"
	"github.com/iggykafka/gateway/internal/util/network"
)

// withRouting returns the program with two additions for gateways whose clients share one address. In a pod, a
// signal is delayed, so that the gateway can report that it is not ready before it shuts down. With iggy.standby, a
// standby relays connections to the active gateway. Call stop after the gateway has stopped.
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
	p.modules = []fx.Option{fx.Options(p.modules...), fx.Supply(r), fx.Invoke(r.RegisterMetrics)}
	return p, func() {
		cancel()
		r.Close()
	}
}

// relayConfig selects the listeners whose connections a standby relays. The schema registry is relayed wherever it
// has a fixed port, because Java's HTTP client tries only one address of a host name. Kafka clients try all
// addresses, and need the relay only behind a cluster IP, so their listeners are relayed only in a pod.
func relayConfig(c Config, podIP string) relay.Config {
	port, enabled, _ := relay.ParsePort(c.Iggy.RelayPort) // loading has validated it
	if !enabled || c.Storage.Backend != string(chosen.Iggy) || !c.Iggy.Standby || c.ScaleOut.Enabled {
		return relay.Config{}
	}
	config := relay.Config{
		Listeners: map[string]string{},
		Reserved:  []string{c.Admin.Listen, c.Registry.Listen},
		// A gateway that fails keeps its lease until that expires, and one that stops keeps it while it drains.
		Takeover: cmp.Or(c.Iggy.LeaseTime, iggy.DefaultConfig().LeaseTime) + c.Server.ShutdownDrain,
	}
	if c.Registry.Listen != "" && !strings.HasSuffix(c.Registry.Listen, ":0") {
		config.Listeners["registry.listen"] = c.Registry.Listen
	}
	for _, l := range c.Server.All() {
		config.Reserved = append(config.Reserved, l.Listen)
		if podIP != "" {
			config.Listeners[l.Section+"listen"] = l.Listen
		}
	}
	registryHost, _, _ := net.SplitHostPort(c.Registry.Listen) // loading has validated it
	config.Host = cmp.Or(podIP, registryHost)
	config.Listen = net.JoinHostPort(config.Host, strconv.Itoa(port))
	if network.Wildcard(config.Host) {
		config.Host, _ = os.Hostname() // without one, standbys report that they cannot connect
	}
	return config
}
