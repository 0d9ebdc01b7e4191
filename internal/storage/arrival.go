package storage

import (
	"context"
	"time"
)

// This file tells a backend when the request that it is working for arrived. A lookup may have to confirm that the
// gateway's cached state is current, for example by asking Iggy for its topics or for a partition's offsets. A
// confirmation that was obtained after the request's arrival is recent enough for all lookups of that request, so it
// need not be repeated.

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
