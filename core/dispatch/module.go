package dispatch

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/tracing"
	"github.com/iggykafka/gateway/internal/util/chain"
)

// Wrap is what a module returns to put a [Middleware] around every handler. Several
// are ordered by the names of their functions, inside the middleware of package plugin.
// That package adds types, names and a declared order.
type Wrap struct {
	fx.Out
	Middleware Middleware `group:"gateway.middleware"`
}

type tableIn struct {
	fx.In
	Given      handler.In
	Middleware []Middleware `group:"gateway.middleware"`
	Plugins    chain.In[handler.Handler]
	Log        *zap.Logger `optional:"true"`
}

type dispatcherIn struct {
	fx.In
	Table   *Table
	Limits  Limits
	Metrics prometheus.Registerer
	Tracer  *tracing.Tracer `optional:"true"`
	// Without an authorizer everything is allowed.
	Authorizer security.Authorizer `optional:"true"`
	Audit      security.Audit      `optional:"true"`
	// Without quotas no client is throttled.
	Quotas security.Quotas `optional:"true"`
	Values Values          `optional:"true"`
	// Without a forwarder this gateway handles every request.
	Forwarder Forwarder `optional:"true"`
}

// Module provides *Table and *Dispatcher. It requires the application's
// handlers, [Limits] and a prometheus.Registerer. If they are provided, a
// *tracing.Tracer traces requests, a security.Authorizer authorizes them, and
// security.Quotas throttles them.
var Module = fx.Module("dispatch", fx.Provide(
	func(in tableIn) (*Table, error) {
		slices.SortFunc(in.Middleware, func(a, b Middleware) int { return cmp.Compare(a.name(), b.name()) })
		table, err := newTable(in.Given.Handlers, in.Given.Replacements, in.Middleware, in.Plugins.Links)
		if err == nil {
			table.logTurnedOff(in.Log)
		}
		return table, err
	},
	func(in dispatcherIn) (*Dispatcher, error) {
		return New(in.Table, in.Limits, in.Metrics, WithTracer(in.Tracer), WithAuthorizer(in.Authorizer, in.Audit),
			WithQuotas(in.Quotas), WithForwarder(in.Forwarder), func(d *Dispatcher) { d.values = in.Values })
	},
))
