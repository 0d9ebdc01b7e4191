package gatewaytest

import (
	"context"
	"runtime"
	"sync"

	"go.uber.org/fx"
	"go.uber.org/zap"

	"testing"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/coordinator/durable"
	"github.com/iggykafka/gateway/internal/plugins/chain"
	"github.com/iggykafka/gateway/plugin/jsonschema"
	"github.com/iggykafka/gateway/plugin/schemaregistry"
)

// This file puts a test's own coordinator into a gateway. fx allows only one provider of a type, and one decorator
// of it in each module. How to add the coordinator therefore depends on what the test's other options provide and
// decorate, which accepts finds out by trying.

// fixedCoordinator is the coordinator that a test has passed to Coordinator.
type fixedCoordinator struct{ inner coordinator.Coordinator }

// in returns g with f in the place of the coordinator in g.list. A nil list stands for the standard modules.
func (f *fixedCoordinator) in(g graph) graph {
	// Plugins provide their decorators through package chain. chain.Applies declares that this
	// module is the one that wraps the coordinator in them.
	applies := chain.Applies[coordinator.Coordinator]()
	module := fx.Module("gatewaytest", applies, fx.Provide(f.decorated))
	// f.decorated does not depend on the list's coordinator, so fx never creates that coordinator.
	replace := fx.Options(applies, fx.Decorate(f.decorated))
	switch {
	case g.list == nil:
		g.list = fx.Options(gateway.Admin(), gateway.Core(), gateway.Handlers(), module, gateway.Backend(), gateway.Registry(), jsonschema.Module, schemaregistry.Module)
	case accepts(g.list, module): // the list has no coordinator
		g.list = fx.Options(g.list, module)
	case accepts(g.list, replace, fx.Options(g.added...)):
		g.list = fx.Options(g.list, replace)
	default: // the test decorates the coordinator too, and fx allows one decorator in each module
		return g.below(replace)
	}
	return g
}

// below moves the whole gateway into an fx module, and puts top outside it. The decorators of the gateway then wrap
// the results of those in top. Options that fx does not allow in a module stay outside.
func (g graph) below(top fx.Option) graph {
	inside := []fx.Option{g.base, g.list}
	var outside []fx.Option
	for _, opt := range g.added {
		if accepts(fx.Module("gateway", opt)) {
			inside = append(inside, opt)
		} else { // such as fx.StartTimeout
			outside = append(outside, opt)
		}
	}
	return graph{base: top, list: fx.Module("gateway", inside...), added: outside}
}

// decorated returns the coordinator inside the decorators of plugins.
func (f *fixedCoordinator) decorated(decorators chain.In[coordinator.Coordinator]) (coordinator.Coordinator, error) {
	return chain.Decorate(f.inner, decorators.Links)
}

// logUnsetCalls makes a Fake explain in t's log why it refuses a request.
func (f *fixedCoordinator) logUnsetCalls(t testing.TB) {
	if fake, ok := coordinator.As[*coordinatortest.Fake](f.inner); ok && fake != nil {
		fake.LogTo(t)
	}
}

// warnIfUnusable explains why the coordinator would fail every request. It does not fail the test, which
// may use no groups, or start the coordinator later.
func (f *fixedCoordinator) warnIfUnusable(ctx context.Context, log *zap.Logger) {
	if f.inner == nil {
		log.Warn("gatewaytest.Coordinator got nil, so requests for groups will panic; for a gateway without groups, pass new(coordinatortest.Fake)")
		return
	}
	c, ok := coordinator.As[*durable.Coordinator](f.inner)
	if ok && c.Healthy(ctx) != nil {
		log.Warn("the durable coordinator has not loaded its groups, and clients will wait until it has; check that the test calls its Start method")
	}
}

// accepts reports whether fx allows the options together, which it does not if two of them provide or
// decorate the same type. It invokes none of their functions. If fx refuses them for another reason,
// the gateway's start reports that.
func accepts(opts ...fx.Option) (accepted bool) {
	abort := fx.Module("abort", fx.Invoke(func() { // fx invokes this before the later modules
		accepted = true
		runtime.Goexit() // an error would reach the test's fx.ErrorHook
	}))
	var probe sync.WaitGroup
	probe.Go(func() { fx.New(abort, fx.Options(opts...), fx.NopLogger) })
	probe.Wait()
	return accepted
}
