package server

import (
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/plugins/choice"
	"github.com/iggykafka/gateway/internal/standby/relay"
	"github.com/iggykafka/gateway/internal/util/network"
)

// ProtocolOut registers a protocol that listeners can use.
type ProtocolOut struct {
	fx.Out
	Protocol Protocol `group:"gateway.protocols"`
}

type listed struct {
	fx.In
	Protocols []Protocol `group:"gateway.protocols"`
}

type in struct {
	fx.In
	Life       fx.Lifecycle
	Config     Config
	Dispatcher *dispatch.Dispatcher
	Budget     *guard.Budget
	Node       *settings.Node
	Log        *zap.Logger
	Metrics    prometheus.Registerer
	Listed     listed
	Logins     Logins                     `optional:"true"`
	Audit      security.Audit             `optional:"true"`
	Quotas     security.Quotas            `optional:"true"`
	Network    network.Network            `optional:"true"`
	Relay      *relay.Relay               `optional:"true"`
	Observer   problem.ConnectionObserver `optional:"true"`
	Stranded   problem.Stranded           `optional:"true"`
	Authorizer security.Authorizer        `optional:"true"`
	Standby    bool                       `name:"gateway.standby" optional:"true"`
	Limiter    *security.CPULimiter
	// Before only orders the start hooks: those of its providers run before the server listens.
	Before []struct{} `group:"gateway.before_listening"`
}

// Module provides *Server, started and stopped with the application, and the shared
// *guard.Budget, dispatch.Limits and *security.CPULimiter. It needs a Config, a
// *dispatch.Dispatcher, a *settings.Node, a *zap.Logger and a prometheus.Registerer.
// The protocols of [ProtocolOut], Logins, security.Audit and security.Quotas are
// optional.
var Module = fx.Module("server",
	fx.Provide(
		security.NewCPULimiter,
		func(c Config) *guard.Budget { return guard.NewBudget(c.MemoryBudget, earlyMemory(c), c.BudgetWait) },
		func(c Config) dispatch.Limits {
			return dispatch.Limits{MaxFrame: c.MaxFrameSize, RequestMemory: c.RequestMemory}
		},
		func(i in) (*Server, error) {
			// A client on ::1 would pass an ACL that denies 127.0.0.1, and a standby relays only the configured addresses.
			ipv6Loopback := i.Authorizer == nil && !i.Standby
			s, err := New(i.Config, i.Dispatcher, i.Budget, i.Node, i.Log, i.Metrics,
				WithProtocols(i.Listed.Protocols...), WithLogins(i.Logins), WithAudit(i.Audit), WithQuotas(i.Quotas), WithCPULimiter(i.Limiter),
				func(w *collaborators) { w.network = i.Network }, func(w *collaborators) { w.observer = i.Observer },
				func(w *collaborators) { w.stranded = i.Stranded }, func(w *collaborators) { w.relay = i.Relay },
				func(w *collaborators) { w.ipv6Loopback = ipv6Loopback })
			if err != nil {
				return nil, err
			}
			i.Life.Append(fx.StartStopHook(s.Start, s.Stop))
			return s, nil
		},
		func(l listed) choice.Out {
			return choice.Tell(namesOf(protocols(l.Protocols)), "protocol", "listeners.NAME.protocol")
		},
	),
	fx.Invoke(func(*Server) {}),
)
