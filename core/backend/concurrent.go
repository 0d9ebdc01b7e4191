package backend

import "context"

// Concurrency says which calls for one client connection may be in progress at the same time.
// The zero value allows none: the calls come one after another.
type Concurrency struct {
	// Appends lets Produce requests overlap. Append then calls [Queued] before it waits, and
	// honors [Append.Follows].
	Appends bool
	// Reads is how many partitions a request may read at once, with the methods of [Logs],
	// [Transactions] and [LeaderEpochs] that change nothing. Those call [Waiting] before they wait.
	Reads int
}

// Concurrent is the optional capability to serve several calls for one connection at once.
// Unlike other capabilities, it is not found through wrappers: each must opt in, usually by
// returning the [ConcurrencyOf] what it wraps.
type Concurrent interface {
	// Concurrency returns the zero value unless self is the receiver. A type that embeds the
	// receiver inherits this method, but has not opted in.
	Concurrency(self Logs) Concurrency
}

// ConcurrencyOf returns what logs has opted in to.
func ConcurrencyOf(logs Logs) Concurrency {
	if c, ok := logs.(Concurrent); ok {
		return c.Concurrency(logs)
	}
	return Concurrency{}
}

type (
	queuedKey  struct{}
	waitingKey struct{}
)

// WithQueued returns a context for one call of Append, in which [Queued] calls queued.
func WithQueued(ctx context.Context, queued func()) context.Context {
	return context.WithValue(ctx, queuedKey{}, queued)
}

// Queued tells the caller of Append that every batch has been refused or has its place in its
// partition's order, and that only the wait for the results remains. The connection's next Append
// may begin from then on.
//
// Append calls it at most once, on its own goroutine, and not if it has nothing to wait for.
// It does not block.
func Queued(ctx context.Context) {
	if queued, ok := ctx.Value(queuedKey{}).(func()); ok {
		queued()
	}
}

// WithWaiting returns a context in which [Waiting] calls waiting.
func WithWaiting(ctx context.Context, waiting func()) context.Context {
	return context.WithValue(ctx, waitingKey{}, waiting)
}

// Waiting tells the caller of a read that the call is about to wait for a server, so that the
// caller can turn to other partitions meanwhile. Calls that are served from memory thus cost no
// goroutine. It does not block, and may be called at any time, repeatedly and from any goroutine.
func Waiting(ctx context.Context) {
	if waiting, ok := ctx.Value(waitingKey{}).(func()); ok {
		waiting()
	}
}
