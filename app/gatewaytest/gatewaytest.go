// Package gatewaytest starts complete gateways for tests, with the real server, all handlers and an
// in-memory store, on a free port of 127.0.0.1.
//
//	addr := gatewaytest.Start(t)
//	addr := gatewaytest.Start(t, gatewaytest.Coordinator(&coordinatortest.Fake{...}))
//	addr := gatewaytest.Start(t, gatewaytest.Iggy("127.0.0.1:8090", "orders"))
//	addr := gatewaytest.Start(t, mykey.Module, gatewaytest.Config(func(c *app.Config) { c.NodeID = 7 }))
//
// The initial rebalance delay of groups is zero, so that tests are fast; use Config to restore it.
// The gateway's warnings and errors go to the test's log.
package gatewaytest

import (
	"context"
	"errors"
	"maps"
	"testing"
	"time"

	"go.uber.org/fx"
	"go.uber.org/fx/fxevent"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/plugins/chain"
	"github.com/iggykafka/gateway/internal/plugins/wiring"
	"github.com/iggykafka/gateway/internal/schemas/registry"
	"github.com/iggykafka/gateway/plugin/jsonschema"
	"github.com/iggykafka/gateway/plugin/schemaregistry"
)

// generousTimeout limits startup, shutdown and requests to Iggy. It is far longer than any of them
// takes.
const generousTimeout = time.Minute

// Option is an option of Start. The alias lets other packages pass options on without importing fx.
type Option = fx.Option

// Start runs a gateway until the end of the test, and returns the address of its first listener.
// Each option is a module to add, or an option of this package. The test fails if the gateway does
// not start or does not shut down cleanly.
func Start(t testing.TB, opts ...fx.Option) (addr string) {
	t.Helper()
	s := setup{config: app.DefaultConfig(), plugins: gateway.Plugins()}
	s.config.Server.Listen = "127.0.0.1:0"
	s.config.Admin.Listen = ""
	s.config.Storage.Backend = "memory"
	s.config.Groups.InitialRebalanceDelay = 0
	for _, opt := range opts {
		if own, ok := opt.(option); ok {
			own.change(&s)
		} else {
			s.modules = append(s.modules, opt)
		}
	}
	var srv *server.Server
	var optional struct {
		fx.In
		Admin    *admin.Listener    `optional:"true"`
		Registry *registry.Listener `optional:"true"`
	}
	gw, err := wiring.New(fxevent.NopLogger,
		app.Options(s.config, zaptest.NewLogger(t, zaptest.Level(zap.WarnLevel))),
		s.plugins,
		fx.Options(s.modules...),
		fx.Populate(&srv, &optional),
	)
	if err != nil {
		t.Fatalf("gatewaytest: the gateway does not fit together: %v", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), generousTimeout)
	defer cancel()
	if err := gw.Start(ctx); err != nil {
		t.Fatalf("gatewaytest: start: %v", err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), generousTimeout)
		defer cancel()
		if err := gw.Stop(ctx); err != nil {
			t.Errorf("gatewaytest: stop: %v", err)
		}
	})
	if s.adminURL != nil {
		if optional.Admin == nil {
			t.Fatalf("gatewaytest: the gateway is composed without gateway.Admin()")
		}
		*s.adminURL = optional.Admin.URL()
	}
	if s.registryURL != nil {
		if optional.Registry == nil {
			t.Fatalf("gatewaytest: the gateway is composed without gateway.Registry()")
		}
		*s.registryURL = optional.Registry.URL()
	}
	for _, wanted := range s.listenerAddrs {
		for _, listener := range srv.Bound() {
			if listener.Name == wanted.name {
				*wanted.addr = listener.Addr.String()
			}
		}
	}
	return srv.Addr().String()
}

// Config changes the configuration before the gateway starts. Several changes are applied in order.
func Config(change func(*app.Config)) fx.Option {
	return newOption(func(s *setup) { change(&s.config) })
}

// Dev gives the gateway the defaults of kafka-gateway --dev: groups stay listed when they stop, and
// any replication factor is accepted.
func Dev() fx.Option { return Config(func(c *app.Config) { c.Dev = true }) }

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

// Coordinator replaces the gateway's group coordinator with c. Plugins can still wrap c with their
// decorators.
func Coordinator(c coordinator.Coordinator) fx.Option {
	// Plugins provide their decorators through package chain. chain.Applies declares that this
	// module is the one that wraps the coordinator in them.
	module := fx.Module("gatewaytest", chain.Applies[coordinator.Coordinator](),
		fx.Provide(func(decorators chain.In[coordinator.Coordinator]) (coordinator.Coordinator, error) {
			return chain.Decorate(c, decorators.Links)
		}))
	// Use the standard modules, with the module above in place of the built-in coordinators.
	return Plugins(gateway.Admin(), gateway.Core(), gateway.Handlers(), module, gateway.Backend(), gateway.Registry(), jsonschema.Module, schemaregistry.Module)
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

// setup is what Start builds a gateway from.
type setup struct {
	config   app.Config
	plugins  fx.Option
	modules  []fx.Option
	adminURL *string // receives the URL of the admin listener; nil unless Admin is used
	// registryURL receives the URL of the schema registry. It is nil unless Registry is used.
	registryURL *string
	// listenerAddrs holds the variables that receive the addresses of named listeners.
	listenerAddrs []namedAddr
}

type namedAddr struct {
	name string
	addr *string
}

// option implements fx.Option only so that it can be passed to Start, which applies it itself and
// does not pass it to fx.
type option struct {
	fx.Option
	change func(*setup)
}

// newOption returns an option that causes an error if it reaches fx. That happens if it is nested
// in fx.Options or fx.Module, where Start would silently miss it.
func newOption(change func(*setup)) fx.Option {
	return option{fx.Error(errors.New("options of gatewaytest are passed to Start itself, not inside other options")), change}
}
