package assignor

import "go.uber.org/fx"

// Out adds an assignor to the built-in coordinators. Return it from a constructor
// if the assignor has dependencies; otherwise use [Provide].
type Out struct {
	fx.Out
	Assignor Assignor `group:"gateway.assignors"`
}

// Provide adds an assignor to the built-in coordinators.
func Provide(a Assignor) fx.Option {
	return fx.Provide(func() Out { return Out{Assignor: a} })
}
