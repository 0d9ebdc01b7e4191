// Package arrival tells a backend when the request that it works for has arrived. What another
// gateway has confirmed since then is recent enough for all of that request's lookups.
package arrival

import (
	"context"
	"time"
)

type key struct{}

// Now returns the context for a request that has just arrived.
func Now(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, time.Now()) }

// Of returns when the request of a context has arrived, or the current time for any other context.
func Of(ctx context.Context) time.Time {
	if at, ok := ctx.Value(key{}).(time.Time); ok {
		return at
	}
	return time.Now()
}
