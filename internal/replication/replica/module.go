package replica

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
	"github.com/iggykafka/gateway/internal/requests/inprocess"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/util/network"
	"github.com/iggykafka/gateway/internal/util/tasks"
	"github.com/iggykafka/gateway/security/authorizer"
)

// Options provides *Service and replicastatus.Reporter. several says that the deployment has several active gateways.
// Each of them then serves the imports of the controller, which does the copying, even if it has no replica.source
// itself.
//
// The result belongs at the top level of the application, whose functions fx invokes after those of all modules. So the
// replica starts after everything that it uses, and stops before.
func Options(settings Settings, several bool) fx.Option {
	provide := fx.Provide(func(log *zap.Logger) (*Service, replicastatus.Reporter) {
		s := &Service{follower{Settings: settings, log: log.Named("replica")}}
		s.follower.logOutage.Interval = time.Minute
		s.follower.phase.Store(&phase{})
		return s, s
	})
	provide = fx.Options(provide, fx.Supply(new(mirror.Visits)), fx.Invoke(expectReplica))
	if settings.Source != "" {
		provide = fx.Options(provide, fx.Supply(mirror.StateTopic(settings.Options.StateTopic)))
	} else if !several {
		return provide
	}
	return fx.Options(provide, fx.Invoke(attach))
}

type params struct {
	fx.In
	Lifecycle     fx.Lifecycle
	Server        server.Config
	Authorization authorizer.Config
	Metrics       prometheus.Registerer
	Backend       backend.Backend
	Dispatcher    *dispatch.Dispatcher
	Budget        *guard.Budget
	Promotion     coordinator.Promotion     `optional:"true"`
	Peers         *peer.Node                `optional:"true"`
	Network       network.Network           `optional:"true"`
	Users         security.ScramCredentials `optional:"true"`
	Audit         security.Audit            `optional:"true"`
}

// attach connects the Service to the dispatcher, and arranges for it to follow the source. The Service's constructor
// cannot do that, because the dispatcher's handlers depend on the Service.
func attach(s *Service, p params) error {
	f := &s.follower
	f.target = &connector{
		local: inprocess.New(p.Dispatcher, p.Budget), callers: make(chan *dispatch.Caller, idleCallers),
		listener: handler.Listener{Name: p.Server.All()[0].Name, Protocol: server.Plaintext, Host: selfHost, Port: selfPort, Internal: true},
	}
	p.Lifecycle.Append(fx.StopHook(f.target.local.Stop))
	if r := scaleout.RolesOf(p.Backend); r != nil && p.Peers != nil {
		f.target.router = scaleout.Router{Roles: r, Peers: p.Peers, Timeout: askTimeout, Wait: askTimeout}
		exchange.Handle(p.Peers, f.target.handle)
		askStatus.Handle(p.Peers, func(context.Context, peer.Empty) (replicastatus.Status, error) { return s.ownStatus(), nil })
	}
	if f.Source == "" {
		return nil
	}
	if store, ok := backend.As[mirror.StateKeeper](p.Backend); ok {
		store.KeepSpaceFor(f.Options.StateTopic)
	}
	f.Options.Gateway = &pair.Gateway{Users: p.Users, SuperUsers: p.Authorization.SuperUsers, AllowIfNoACL: p.Authorization.AllowIfNoACL}
	if p.Audit != nil {
		who := security.Requester{Principal: principal, Host: localhost, Listener: f.target.listener.Name}
		f.Options.Gateway.Audit = func(c security.Change) { p.Audit.Changed(who, kmsg.AlterUserSCRAMCredentials, c) }
	}
	following := tasks.New()
	start := func(context.Context) error {
		following.Go(func(ctx context.Context) { f.follow(network.With(ctx, p.Network)) })
		return nil
	}
	stop := func(context.Context) error {
		following.Stop()
		return nil
	}
	if p.Promotion != nil { // it calls start once this gateway is the one that must follow
		p.Promotion.Run(start, stop)
	} else {
		p.Lifecycle.Append(fx.Hook{OnStart: start, OnStop: stop})
	}
	return errors.Join(p.Metrics.Register(f.stateMetrics()), p.Metrics.Register(f.runMetrics()))
}

// expectReplica registers the metric that shows a missing replica. A gateway with authorization.credential_readers
// counts as meant to have one, because that setting serves nothing else.
func expectReplica(s *Service, visits *mirror.Visits, c authorizer.Config, metrics prometheus.Registerer) error {
	return metrics.Register(s.follower.absenceMetric(len(c.CredentialReaders) > 0, visits))
}
