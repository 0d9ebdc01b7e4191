package storage

import (
	"context"
	"time"
)

// This file tells a backend when the request that it works for has arrived. What another
// gateway has confirmed since then is recent enough for all of that request's lookups.

type arrivalKey struct{}

// WithArrival returns the context for a request that has just arrived.
func WithArrival(ctx context.Context) context.Context {
	return context.WithValue(ctx, arrivalKey{}, time.Now())
}

// Arrival returns when the request of a context has arrived, or the current time for any other context.
func Arrival(ctx context.Context) time.Time {
	if at, ok := ctx.Value(arrivalKey{}).(time.Time); ok {
		return at
	}
	return time.Now()
}
