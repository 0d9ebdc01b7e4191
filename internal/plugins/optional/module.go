// Package optional lets an fx constructor ask for a dependency that may be missing.
package optional

import "go.uber.org/fx"

// Dep is a parameter of a constructor. Value is zero if no module provides a T.
type Dep[T any] struct {
	fx.In
	Value T `optional:"true"`
}
