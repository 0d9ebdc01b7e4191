// Package connection tells a handler which of two requests has come on the newer connection.
package connection

import "context"

// Number counts a server's connections from 1, in the order in which it has accepted them.
type Number uint64

type key struct{}

// With returns the context for the requests of a connection.
func With(ctx context.Context, n Number) context.Context { return context.WithValue(ctx, key{}, n) }

// Of returns the connection of a request, or 0 if it has none.
func Of(ctx context.Context) Number {
	n, _ := ctx.Value(key{}).(Number)
	return n
}
