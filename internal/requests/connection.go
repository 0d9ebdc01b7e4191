package requests

import "context"

// This file tells a handler which of two requests has come on the newer connection.

// Connection counts a server's connections from 1, in the order in which it has accepted them.
type Connection uint64

type connectionKey struct{}

// connection is what the requests of one connection share.
type connection struct {
	number     Connection
	membership Membership
}

// WithConnection returns the context for the requests of a connection.
func WithConnection(ctx context.Context, n Connection) context.Context {
	return context.WithValue(ctx, connectionKey{}, &connection{number: n})
}

// ConnectionOf returns the connection of a request, or 0 if it has none.
func ConnectionOf(ctx context.Context) Connection {
	if c, ok := ctx.Value(connectionKey{}).(*connection); ok {
		return c.number
	}
	return 0
}
