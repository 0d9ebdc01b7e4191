package gatewaytest

import (
	"errors"

	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/internal/plugins/chain"
	"github.com/iggykafka/gateway/plugin/jsonschema"
	"github.com/iggykafka/gateway/plugin/schemaregistry"
)

// fixedCoordinator is the coordinator that a test has passed to Coordinator.
type fixedCoordinator struct{ inner coordinator.Coordinator }

// in returns a list of modules with f in the place of its coordinator. A nil list is the standard one.
func (f *fixedCoordinator) in(list fx.Option) fx.Option {
	// Plugins provide their decorators through package chain. chain.Applies declares that this
	// module is the one that wraps the coordinator in them.
	applies := chain.Applies[coordinator.Coordinator]()
	module := fx.Module("gatewaytest", applies, fx.Provide(f.decorated))
	switch {
	case list == nil:
		return fx.Options(gateway.Admin(), gateway.Core(), gateway.Handlers(), module, gateway.Backend(), gateway.Registry(), jsonschema.Module, schemaregistry.Module)
	case hasCoordinator(list):
		// The function does not ask for the list's coordinator, so fx never creates that.
		return fx.Options(list, applies, fx.Decorate(f.decorated))
	}
	return fx.Options(list, module)
}

// decorated returns the coordinator inside the decorators of plugins.
func (f *fixedCoordinator) decorated(decorators chain.In[coordinator.Coordinator]) (coordinator.Coordinator, error) {
	return chain.Decorate(f.inner, decorators.Links)
}

// hasCoordinator reports whether a list provides a coordinator, which fx reveals by refusing a second
// one. None of the list's functions run. The result is also true for a list that fx refuses for
// another reason, which the gateway's start then reports.
func hasCoordinator(list fx.Option) bool {
	accepted := errors.New("accepted")
	abort := fx.Module("abort", fx.Invoke(func() error { return accepted })) // fx invokes this before the later modules
	second := fx.Provide(func() coordinator.Coordinator { return nil })
	err := fx.New(fx.NopLogger, abort, list, second).Err()
	return !errors.Is(err, accepted)
}
