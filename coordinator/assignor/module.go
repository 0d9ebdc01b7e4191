package assignor

import "go.uber.org/fx"

// Out is the fx result that adds an assignor to the built-in group coordinators. Return
// it from a constructor if the assignor has dependencies; otherwise use [Provide].
type Out struct {
	fx.Out
	Assignor Assignor `group:"gateway.assignors"`
}

// Provide adds an assignor to the built-in coordinators.
func Provide(a Assignor) fx.Option {
	return fx.Provide(func() Out { return Out{Assignor: a} })
}
