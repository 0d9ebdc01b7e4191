package backend

import "context"

// Concurrency describes which calls for one client connection may run at the same time.
// With the zero value, the calls are made one at a time.
type Concurrency struct {
	// Appends allows Produce requests to overlap. If it is set, Logs.Append must call
	// [Queued] before it waits, and must honor [Append.Follows].
	Appends bool
	// Reads is the number of partitions that one request may read concurrently. It applies
	// to the read-only methods of [Logs], [Transactions] and [LeaderEpochs], which must
	// then call [Waiting] before they wait.
	Reads int
	// SharedSyncs says that overlapping appends wait for the same sync, whatever their partitions.
	// A connection may then have many more small Produce requests in progress.
	SharedSyncs bool
	// Commits allows OffsetCommit requests to overlap, if Offsets.CommitOffsets calls [Queued].
	Commits bool
}

// Concurrent is the optional capability to serve concurrent calls for one connection.
// Unlike other capabilities, it is not looked up through wrappers. Each wrapper must opt
// in, usually by returning the result of [ConcurrencyOf] for the backend that it wraps.
type Concurrent interface {
	// Concurrency returns the concurrency that the receiver supports. It must return the
	// zero value unless self is the receiver, because a type that embeds the receiver
	// inherits this method without having opted in.
	Concurrency(self Logs) Concurrency
}

// ConcurrencyOf returns the concurrency that logs has opted in to, or the zero value if it
// has not opted in.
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

// WithQueued returns a context for one call to Logs.Append or Offsets.CommitOffsets. Calling
// [Queued] with that context calls queued.
func WithQueued(ctx context.Context, queued func()) context.Context {
	return context.WithValue(ctx, queuedKey{}, queued)
}

// Queued notifies the caller of Logs.Append that every batch has been either rejected or
// queued in order for its partition, so that Append only has to wait for the results. The
// connection's next Append may then begin.
//
// Append calls Queued at most once, from the goroutine on which Append was called. It does
// not call Queued if it has nothing to wait for. Queued does not block.
//
// With [Concurrency.Commits], Offsets.CommitOffsets may call it in the same way, once no later
// commit can overtake its own.
func Queued(ctx context.Context) {
	if queued, ok := ctx.Value(queuedKey{}).(func()); ok {
		queued()
	}
}

// WithWaiting returns a context for reads. Calling [Waiting] with that context calls
// waiting.
func WithWaiting(ctx context.Context, waiting func()) context.Context {
	return context.WithValue(ctx, waitingKey{}, waiting)
}

// Waiting notifies the caller of a read that the read is about to wait for a server, so
// that the caller can read other partitions in the meantime. A read that is served from
// memory therefore needs no extra goroutine. Waiting does not block. It may be called at
// any time, repeatedly and from any goroutine.
func Waiting(ctx context.Context) {
	if waiting, ok := ctx.Value(waitingKey{}).(func()); ok {
		waiting()
	}
}
