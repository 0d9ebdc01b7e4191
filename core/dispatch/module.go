package dispatch

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"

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
	// Without quotas nothing is bounded.
	Quotas security.Quotas `optional:"true"`
	Values Values          `optional:"true"`
	// Without a forwarder this gateway handles every request.
	Forwarder Forwarder `optional:"true"`
}

// Module provides *Table and *Dispatcher from the handlers of the graph,
// [Limits] and a prometheus.Registerer. With a *tracing.Tracer requests are traced, and
// with a security.Authorizer they are authorized, with security.Quotas charged.
var Module = fx.Module("dispatch", fx.Provide(
	func(in tableIn) (*Table, error) {
		slices.SortFunc(in.Middleware, func(a, b Middleware) int { return cmp.Compare(a.name(), b.name()) })
		return newTable(in.Given.Handlers, in.Given.Replacements, in.Middleware, in.Plugins.Links)
	},
	func(in dispatcherIn) (*Dispatcher, error) {
		return New(in.Table, in.Limits, in.Metrics, WithTracer(in.Tracer), WithAuthorizer(in.Authorizer, in.Audit),
			WithQuotas(in.Quotas), WithForwarder(in.Forwarder), func(d *Dispatcher) { d.values = in.Values })
	},
))
