package registry

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/health/fullness"
	"github.com/iggykafka/gateway/internal/health/fullness/fullnessmetric"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/plugins/chain"
	"github.com/iggykafka/gateway/internal/program/devmode"
	"github.com/iggykafka/gateway/internal/program/httpserver"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/internal/replication/replica"
	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/schemas/registry/rest"
	"github.com/iggykafka/gateway/internal/schemas/registry/store"
	"github.com/iggykafka/gateway/internal/schemas/registryaddress"
	"github.com/iggykafka/gateway/internal/standby/relay"
	"github.com/iggykafka/gateway/internal/util/network"
	"github.com/iggykafka/gateway/internal/util/tasks"
	"github.com/iggykafka/gateway/security/scram"
	"github.com/iggykafka/gateway/security/ssl"
)

// Module serves the registry if a Config has an address. It provides *Listener, and a *schemas.Local that is nil while
// the registry is off. List it after the backend and the users, so that it starts after them. A standby, which waits in
// the start of its backend, then serves no registry.
var Module = fx.Module("registry",
	fx.Provide(
		provide,
		fx.Annotate(guardTopic, fx.ParamTags("", "", `optional:"true"`), fx.ResultTags(chain.Tag)),
		func() devmode.DefaultOut {
			return devmode.DefaultOut{Default: devmode.Default{Key: listenKey, Value: "127.0.0.1:8081"}}
		},
		func(l *Listener) devmode.AddressOut {
			return devmode.AddressOut{Address: devmode.Address{Name: "registry", Get: l.URL}}
		},
		func(l *Listener) registryaddress.Source { return l.URL },
	),
	fx.Supply(Listed(true)),
	fx.Invoke(attach),
)

const (
	listenKey = "registry.listen"
	// refreshInterval is how often the topic is read without a request.
	refreshInterval = 10 * time.Second
)

// Listed is true in a program that has [Module]. Unlike *Listener, it needs no configuration.
type Listed bool

// Idle keeps the registry from listening and from writing, while a command has opened the store.
type Idle bool

// standbyBackend is a backend that can be the standby of another gateway. The Iggy backend is one.
type standbyBackend interface {
	// Following reports whether the backend is a standby that keeps up with the active gateway.
	Following() bool
}

// leasedBackend is a backend that serves only while it has a lease. The Iggy backend is one.
type leasedBackend interface {
	// LeaseLost reports whether the backend had the lease, and has lost it.
	LeaseLost() bool
}

type settings struct {
	fx.In
	Config   Config          `optional:"true"`
	Server   server.Config   `optional:"true"`
	Admin    admin.Config    `optional:"true"`
	Dev      devmode.Mode    `optional:"true"`
	Network  network.Network `optional:"true"`
	Relay    *relay.Relay    `optional:"true"`
	Idle     Idle            `optional:"true"`
	Endpoint *Endpoint       `optional:"true"`
	Log      *zap.Logger
}

// bindDefault opens the registry's socket, unless another listener of the gateway is configured for its address. The
// socket stays open, because the decision to turn the registry on cannot be undone if the port is taken later.
func (s settings) bindDefault(l *Listener) error {
	conflicts := func(kafka server.NamedListener) bool { return server.AddressesConflict(s.Config.Listen, kafka.Listen) }
	if server.AddressesConflict(s.Config.Listen, s.Admin.Listen) || slices.ContainsFunc(s.Server.All(), conflicts) {
		return errors.New("another listener of the gateway has it")
	}
	_, err := l.bind(context.Background())
	return err
}

// provide decides whether the registry is on, and returns a nil *schemas.Local if it is not. It must not depend on the
// backend: a plugin may use the registry and also decorate the backend, which would be a cycle.
func provide(s settings, lifecycle fx.Lifecycle) (*Listener, *schemas.Local) {
	l := &Listener{
		endpoint: cmp.Or(s.Endpoint, new(Endpoint)),
		hosts:    httpserver.Hosts{Listen: s.Config.Listen, Names: s.Admin.ActionHosts},
		log:      s.Log.Named("registry"),
		network:  s.Network,
		relay:    s.Relay,
		proxies:  httpserver.TrustedProxies(s.Server),
		metrics:  newMetrics(),
		dev:      s.Dev.On,
	}
	if s.Config.Listen == "" {
		return l, nil
	}
	// Development mode has turned the registry on by default. If its port is taken, another registry may be running
	// there, and may need to write to the topic. This one then stays off, and does not guard the topic.
	if s.Dev.Changed(listenKey) && !bool(s.Idle) {
		if err := s.bindDefault(l); err != nil {
			l.log.Warn("the schema registry stays off, because its port is not available", zap.Error(err))
			return l, nil
		}
		if s.Endpoint == nil {
			lifecycle.Append(fx.StopHook(l.endpoint.Close)) // in case the start fails before the registry's
		}
	}
	return l, new(schemas.Local)
}

// guardTopic keeps Kafka clients from changing _schemas, unless the registry is off or read-only.
func guardTopic(l *Listener, local *schemas.Local, c Config) chain.Link[backend.Backend] {
	return chain.NewLink("registry", func(next backend.Backend) backend.Backend {
		if local == nil || c.ReadOnly {
			return next
		}
		return store.Guard(next, l.log)
	})
}

type params struct {
	fx.In
	Settings  settings
	Lifecycle fx.Lifecycle
	Listener  *Listener
	Local     *schemas.Local
	Backend   backend.Backend

	Replica    *replica.Service      `optional:"true"`
	StateTopic mirror.StateTopic     `optional:"true"` // set if there is a replica.source
	TLS        ssl.Config            `optional:"true"`
	Protocols  *ssl.Protocols        `optional:"true"`
	Sasl       *sasl.Sasl            `optional:"true"`
	Mechanisms []sasl.Mechanism      `group:"gateway.mechanisms"`
	Users      *scram.Passwords      `optional:"true"`
	Authorizer security.Authorizer   `optional:"true"`
	Audit      security.Audit        `optional:"true"`
	Metrics    prometheus.Registerer `optional:"true"`
	Stranded   problem.Stranded      `optional:"true"`
}

// attach builds the registry on the backend, and starts and stops it with the fx graph.
func attach(p params) error {
	if p.Local == nil || p.Settings.Idle {
		return nil
	}
	access, err := p.policy()
	if err != nil {
		return err
	}
	topic := store.Topic{Backend: p.Backend, ReadOnly: p.Settings.Config.ReadOnly}
	if p.StateTopic != "" {
		topic.Following = p.Replica.Following
	}
	l := p.Listener
	l.stranded = p.Stranded
	if !topic.ReadOnly && !store.CanWriteTo(p.Backend) {
		l.log.Warn("the schema registry is read-only, because it can write only to a built-in storage backend that gateway.Backend() provides; " +
			"use such a backend, or set registry.read_only")
	}
	state := store.New(topic, topic, l.log)
	api := rest.New(state, l.log)
	access.outdated = state.Closed

	var secure *tls.Config
	if c := p.Settings.Config; cmp.Or(c.Certificate, p.TLS.Certificate) != "" {
		if p.Protocols == nil {
			return errors.New("registry.certificate: this gateway was built without TLS")
		}
		var files io.Closer
		p.Lifecycle.Append(fx.StartStopHook(func() (err error) {
			secure, files, err = p.Protocols.ServerConfig(server.NamedListener{
				Name: "registry", Section: "registry.", ListenerConfig: server.ListenerConfig{Certificate: c.Certificate, Key: c.Key, ClientAuth: "none"},
			})
			return err
		}, func() error { return files.Close() }))
	}
	if standby, ok := backend.As[standbyBackend](p.Backend); ok {
		l.endpoint.closeOnStandby(standby.Following)
	}
	background := tasks.New()
	p.Lifecycle.Append(fx.StartStopHook(func(ctx context.Context) (err error) {
		api.ClusterID, err = p.Backend.ClusterID(ctx)
		if err != nil {
			return err
		}
		if err := l.start(ctx, api, access, secure); err != nil {
			return err
		}
		p.Local.Serve(api)
		background.Go(func(ctx context.Context) { keepCurrent(ctx, state, l.log) })
		return nil
	}, func(ctx context.Context) error {
		p.Local.Serve(nil)
		if !p.rejoins() {
			_ = l.endpoint.Close(ctx) // nothing is lost if that fails
		}
		background.Stop()
		return state.Close(ctx)
	}))
	if p.Metrics == nil {
		return nil
	}
	limits := fullnessmetric.New(state, fullness.RegistryVersions, fullness.RegistryBytes)
	return errors.Join(l.metrics.Register(p.Metrics), p.Metrics.Register(limits))
}

// rejoins reports whether the graph is stopping because another one will take over its Endpoint.
func (p params) rejoins() bool {
	leased, ok := backend.As[leasedBackend](p.Backend)
	return p.Settings.Endpoint != nil && ok && leased.LeaseLost()
}

// keepCurrent reads the topic in the background, so that known IDs can be served during an outage.
func keepCurrent(ctx context.Context, state *store.Store, log *zap.Logger) {
	refresh := func() bool {
		if err := state.Claim(ctx); err != nil { // a request that fails for the same reason logs a warning
			log.Debug("the schema registry cannot read its topic", zap.Error(err))
		}
		return true
	}
	refresh()
	tasks.Every(ctx, refreshInterval, refresh)
}

// policy returns the registry's security. If any Kafka listener can authenticate its clients, the registry requires a
// password or a token, and policy fails if the gateway accepts neither.
func (p params) policy() (policy, error) {
	access, listeners := policy{sasl: p.Sasl, authorizer: p.Authorizer, audit: p.Audit}, p.Settings.Server.All()
	canAuthenticate := func(l server.NamedListener) bool {
		return l.Protocol != server.Plaintext && (l.Protocol != "SSL" || cmp.Or(l.ClientAuth, p.TLS.ClientAuth, "none") != "none")
	}
	if !slices.ContainsFunc(listeners, canAuthenticate) {
		return access, nil
	}
	if p.Sasl != nil {
		access.tokens = offeredTokens(p.Sasl, listeners, p.Mechanisms)
		access.passwords = httpserver.OfferedPasswords(p.Sasl, listeners, p.Mechanisms, p.Users)
	}
	if !access.authenticates() {
		return access, errors.New("registry.listen: the gateway authenticates clients, but accepts no passwords or tokens, which the schema registry needs; " +
			"offer PLAIN, OAUTHBEARER or a SCRAM mechanism in sasl.mechanisms, and on a SASL listener if there is one, or set registry.listen to \"\"")
	}
	return access, nil
}
