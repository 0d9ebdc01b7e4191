package commitorder

import (
	"context"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
)

// Decorator orders the commits in one backend decorator. Enter stands before the decorator's CommitOffsets, and
// Write behind it. It is safe for concurrent use.
type Decorator struct{ order *Order }

// NewDecorator returns a Decorator that reports stalls to log.
func NewDecorator(log *zap.Logger) *Decorator { return &Decorator{New(log)} }

// decorated is a commit on its way through a decorator. The context has it under the key of the *Decorator.
type decorated struct {
	commit *Commit
	queued func()
}

// Enter passes a commit to the decorator outer.
func (d *Decorator) Enter(ctx context.Context, outer backend.Offsets, group string, commits []backend.Commit) (err error) {
	if ctx.Value(d) != nil { // the decorator has called the whole backend, and must not wait for itself
		return outer.CommitOffsets(ctx, group, commits)
	}
	commit := d.order.Enter(ctx)
	defer func() {
		commit.Leave()
		if err == nil && commit.mayBeOverwritten() {
			err = errOverwritten
		}
	}()
	inside := context.WithValue(ctx, d, decorated{commit, func() { backend.Queued(ctx) }})
	// The decorator may make other calls first, such as an Append to an audit topic. They must not let the next commit begin.
	return outer.CommitOffsets(backend.WithQueued(inside, func() {}), group, commits)
}

// Write passes the decorator's commit to the backend next, which it wraps.
func (d *Decorator) Write(ctx context.Context, next backend.Offsets, group string, commits []backend.Commit) error {
	write := func(ctx context.Context) error { return next.CommitOffsets(ctx, group, commits) }
	if in, ok := ctx.Value(d).(decorated); ok {
		return in.commit.Write(ctx, in.queued, write)
	}
	// The decorator has used a context of its own, so this may be the retry of any commit in flight.
	d.order.rewriteAll()
	return write(ctx)
}
