package requests

import "context"

// The server cancels a request's context when it reads the end of the connection. But it reads only one request ahead.
// If a client has pipelined more requests and then disconnects, the server does not reach the end, and the context
// stays alive. This file lets a request that waits for long ask the socket instead.

// Socket is the server's end of a connection.
type Socket interface {
	// HungUp reports whether the client has closed the connection, even if requests are still unread.
	HungUp() bool
}

type socketKey struct{}

// WithSocket returns the context for the requests that arrive on s.
func WithSocket(ctx context.Context, s Socket) context.Context {
	return context.WithValue(ctx, socketKey{}, s)
}

// HungUp reports whether the client of a request is known to have closed its connection.
func HungUp(ctx context.Context) bool {
	s, ok := ctx.Value(socketKey{}).(Socket)
	return ok && s.HungUp()
}
