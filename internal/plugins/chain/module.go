package chain

import "go.uber.org/fx"

// Tag is the fx result tag that adds a Link to its chain.
const Tag = `group:"gateway.links"`

// In asks for the links around T, in no order.
type In[T any] struct {
	fx.In
	Links []Link[T] `group:"gateway.links"`
}

// applied is a marker that is in the graph if the provider of T applies the links around T. A module that replaces
// that provider supplies the marker too. It is therefore in an fx group, which may have several values of one type.
type applied[T any] struct{}

// Applies declares that the module which provides T calls [Decorate].
func Applies[T any]() fx.Option {
	return fx.Supply(fx.Annotated{Group: "gateway.applied", Target: applied[T]{}})
}

type appliedIn[T any] struct {
	fx.In
	Applied []applied[T] `group:"gateway.applied"`
}

// Require fails the startup with err unless a module [Applies] the links around T.
// They would be ignored silently otherwise.
func Require[T any](err error) fx.Option {
	return fx.Invoke(func(in appliedIn[T]) error {
		if len(in.Applied) > 0 {
			return nil
		}
		return err
	})
}
