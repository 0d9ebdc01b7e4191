package requests

import "context"

type filteredKey struct{}

// WithFilter returns the context for a request whose response passes through a record filter.
func WithFilter(ctx context.Context) context.Context {
	return context.WithValue(ctx, filteredKey{}, true)
}

// Filtered reports whether a filter may shrink or drop the records of a request's response.
func Filtered(ctx context.Context) bool { return ctx.Value(filteredKey{}) != nil }
