// Package gatewaytest starts complete gateways for tests, with the real server, all handlers and an
// in-memory store, on a free port of 127.0.0.1.
//
//	addr := gatewaytest.Start(t)
//	addr := gatewaytest.Start(t, gatewaytest.Coordinator(coordinatortest.OverMemory()))
//	addr := gatewaytest.Start(t, gatewaytest.Iggy("127.0.0.1:8090", "orders"))
//	addr := gatewaytest.Start(t, mykey.Module, gatewaytest.Config(func(c *app.Config) { c.NodeID = 7 }))
//
// To stop a gateway during a test and start it again, use [Run] instead of [Start].
//
// The initial rebalance delay of groups is zero, so that tests are fast; use Config to restore it.
// That does not apply to a coordinator that you create yourself and pass to [Coordinator].
// The gateway's warnings and errors go to the test's log.
package gatewaytest

import (
	"maps"
	"testing"
	"time"

	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/server"
)

// generousTimeout limits startup, shutdown and requests to Iggy. It is far longer than any of them
// takes.
const generousTimeout = time.Minute

// Option is an option of Start and Run. The alias lets other packages pass options on without importing fx.
type Option = fx.Option

// Start runs a gateway until the end of the test, and returns the address of its first listener.
// Each option is a module to add, or an option of this package. The test fails if the gateway does
// not start or does not shut down cleanly.
func Start(t testing.TB, opts ...fx.Option) (addr string) {
	t.Helper()
	g := &Gateway{t: t, setup: newSetup(opts)}
	g.start()
	t.Cleanup(g.Stop)
	return g.Addr()
}

// Config changes the configuration before the gateway starts. Several changes are applied in order.
func Config(change func(*app.Config)) fx.Option {
	return newOption(func(s *setup) { change(&s.config) })
}

// Dev gives the gateway the defaults of kafka-gateway --dev: writes are not synced, and
// any replication factor is accepted. As with --dev, a Config that sets Storage.Dir selects the
// embedded store, unless one sets Storage.Backend too.
func Dev() fx.Option {
	dev := newOption(func(s *setup) { s.config.Dev = true })
	dev.dev = true
	return dev
}

// Iggy makes the gateway store all data in the Iggy server at an address. Topics go into the given
// stream, and the gateway's own state into one with the suffix "-gateway", so gateways with
// different streams can share a server. It uses the credentials of iggytest's servers. The request
// timeout and the lease time are one minute, so that a busy server is not considered unreachable. A
// later Config can override these settings.
//
//	gatewaytest.Start(t, gatewaytest.Iggy(iggytest.Real(t).Address(), "orders"))
func Iggy(address, stream string) fx.Option {
	return Config(func(c *app.Config) {
		c.Storage.Backend = string(chosen.Iggy)
		c.Iggy.Username, c.Iggy.Password = iggytest.Username, iggytest.Password
		c.Iggy.Address, c.Iggy.Stream, c.Iggy.InternalStream = address, stream, stream+"-gateway"
		c.Iggy.RequestTimeout, c.Iggy.LeaseTime = generousTimeout, generousTimeout
	})
}

// Plugins composes the gateway from the given modules instead of
// gateway.Plugins().
func Plugins(modules ...fx.Option) fx.Option {
	return newOption(func(s *setup) { s.plugins = fx.Options(modules...) })
}

// Coordinator replaces the gateway's group coordinator with c, also in a list that [Plugins] gives. Plugins
// can still wrap c with their decorators, and an fx.Decorate gets the result.
//
// To change only some of a coordinator's responses, pass a Fake from coordinatortest.OverMemory.
//
// The gateway neither configures, starts nor stops c, and [Gateway.Restart] leaves its groups as they are.
// That matters for a real coordinator, as the example shows:
//
//   - The gateway's groups settings do not reach c. With coordinator.DefaultConfig(), each new group waits
//     three seconds for more members, so set InitialRebalanceDelay to zero.
//   - Call Start on a coordinator from durable.New, and Stop after the gateway has stopped. Without Start, it
//     never loads its groups, and clients wait or retry for ever. The test's log then has a warning.
//   - A coordinator from memory.New needs neither a start nor a stop.
//
// Without this option, the gateway has the durable coordinator. For the built-in memory coordinator, it is simpler to
// set Groups.Coordinator to "memory" with [Config].
func Coordinator(c coordinator.Coordinator) fx.Option {
	return newOption(func(s *setup) { s.coordinator = &fixedCoordinator{c} })
}

// Admin enables the admin listener, which is off by default in tests, and stores its address in
// url, such as "http://127.0.0.1:34567".
//
//	var url string
//	addr := gatewaytest.Start(t, gatewaytest.Admin(&url))
func Admin(url *string) fx.Option {
	return newOption(func(s *setup) { s.config.Admin.Listen, s.adminURL = "127.0.0.1:0", url })
}

// Registry enables the schema registry, which is off by default in tests, and stores its address in url.
func Registry(url *string) fx.Option {
	return newOption(func(s *setup) {
		s.config.Registry.Listen = "127.0.0.1:0"
		s.registryURL = url
	})
}

// Listener adds a listener and stores its address in addr. It uses a free port of 127.0.0.1 unless
// c has an address. Start still returns the address of the listener named "default", unless a Config
// removes that listener.
//
//	var secure string
//	plain := gatewaytest.Start(t, gatewaytest.Listener("secure", server.ListenerConfig{Protocol: "SASL_PLAINTEXT"}, &secure))
func Listener(name string, c server.ListenerConfig, addr *string) fx.Option {
	if c.Listen == "" {
		c.Listen = "127.0.0.1:0"
	}
	return newOption(func(s *setup) {
		listeners := maps.Clone(s.config.Server.Listeners)
		if listeners == nil {
			listeners = map[string]server.ListenerConfig{}
		}
		listeners[name] = c
		s.config.Server.Listeners = listeners
		s.listenerAddrs = append(s.listenerAddrs, namedAddr{name, addr})
	})
}
