package gatewaytest

import (
	"context"
	"maps"
	"net"
	"testing"

	"go.uber.org/fx"
	"go.uber.org/fx/fxevent"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/plugins/wiring"
	"github.com/iggykafka/gateway/internal/schemas/registry"
	"github.com/iggykafka/gateway/internal/test/porttest"
	"github.com/iggykafka/gateway/internal/util/memdisk"
)

// Gateway is a gateway that a test can stop and start again. Call Stop and Restart from the test's
// own goroutine, because they may fail the test.
type Gateway struct {
	t     testing.TB
	setup setup
	addr  string
	// running is nil while the gateway is stopped.
	running *fx.App
}

// Run is like [Start], but returns a gateway that the test can stop and restart. All its listeners
// keep their addresses, and it keeps its data, also in memory.
//
//	gw := gatewaytest.Run(t, gatewaytest.Dev())
//	client, err := kgo.NewClient(kgo.SeedBrokers(gw.Addr()))
//	...
//	gw.Restart()
func Run(t testing.TB, opts ...fx.Option) *Gateway {
	t.Helper()
	g := &Gateway{t: t, setup: newSetup(opts)}
	g.setup.modules = append(g.setup.modules, fx.Supply(memdisk.New(memdisk.DefaultSize())))
	reservePorts(t, &g.setup.config)
	g.start()
	t.Cleanup(g.Stop)
	return g
}

// Addr returns the address of the first listener.
func (g *Gateway) Addr() string { return g.addr }

// Stop shuts the gateway down gracefully, if it is running. Clients' connections are refused until Restart.
func (g *Gateway) Stop() {
	g.t.Helper()
	if g.running == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), generousTimeout)
	defer cancel()
	if err := g.running.Stop(ctx); err != nil {
		g.t.Errorf("gatewaytest: stop: %v", err)
	}
	g.running = nil
}

// Restart stops the gateway if it is running, and starts it again. The constructors of its modules
// run again, so it forgets whatever a restarted process would, such as the members of groups on the
// memory coordinator. A value that the test has passed in is not created again, so a coordinator
// from [Coordinator] keeps its members.
func (g *Gateway) Restart() {
	g.t.Helper()
	g.Stop()
	g.start()
}

// listeners are the parts of a gateway that have addresses.
type listeners struct {
	fx.In
	Kafka    *server.Server
	Admin    *admin.Listener    `optional:"true"`
	Registry *registry.Listener `optional:"true"`
}

// start builds the gateway from its setup, and starts it.
func (g *Gateway) start() {
	t, s := g.t, &g.setup
	t.Helper()
	var bound listeners
	log := zaptest.NewLogger(t, zaptest.Level(zap.WarnLevel))
	if s.coordinator != nil && g.addr == "" { // only at the first start
		s.coordinator.logUnsetCalls(t)
	}
	parts := s.graph(log)
	built, err := wiring.New(log, fxevent.NopLogger, parts.base, parts.list, fx.Options(parts.added...), fx.Populate(&bound))
	if err != nil {
		t.Fatalf("gatewaytest: cannot build the gateway: %v", err)
	}
	if s.adminURL != nil && bound.Admin == nil {
		t.Fatalf("gatewaytest: the gateway is composed without gateway.Admin()")
	}
	if s.registryURL != nil && bound.Registry == nil {
		t.Fatalf("gatewaytest: the gateway is composed without gateway.Registry()")
	}
	ctx, cancel := context.WithTimeout(context.Background(), generousTimeout)
	defer cancel()
	if err := built.Start(ctx); err != nil {
		t.Fatalf("gatewaytest: start: %v", err)
	}
	g.running = built
	if s.coordinator != nil {
		s.coordinator.warnIfUnusable(ctx, log)
	}
	if g.addr == "" { // after a restart, the test's goroutines may be reading the addresses
		g.publish(bound)
	}
}

// publish stores the addresses in the variables that the options have named.
func (g *Gateway) publish(bound listeners) {
	s := &g.setup
	g.addr = bound.Kafka.Addr().String()
	if s.adminURL != nil {
		*s.adminURL = bound.Admin.URL()
	}
	if s.registryURL != nil {
		*s.registryURL = bound.Registry.URL()
	}
	for _, wanted := range s.listenerAddrs {
		for _, listener := range bound.Kafka.Bound() {
			if listener.Name == wanted.name {
				*wanted.addr = listener.Addr.String()
			}
		}
	}
}

// reservePorts replaces port 0 in the address of each listener. On Linux, the system then gives that
// port to no other test, not even while the gateway is stopped.
func reservePorts(t testing.TB, c *app.Config) {
	t.Helper()
	reserve := func(address string) string {
		host, port, err := net.SplitHostPort(address)
		if err != nil || port != "0" {
			return address
		}
		_, port, _ = net.SplitHostPort(porttest.Address(t)) // that address is valid
		return net.JoinHostPort(host, port)
	}
	c.Server.Listen = reserve(c.Server.Listen)
	c.Admin.Listen = reserve(c.Admin.Listen)
	c.Registry.Listen = reserve(c.Registry.Listen)
	c.Server.Listeners = maps.Clone(c.Server.Listeners) // the test's map must not change
	for name, listener := range c.Server.Listeners {
		listener.Listen = reserve(listener.Listen)
		c.Server.Listeners[name] = listener
	}
}
