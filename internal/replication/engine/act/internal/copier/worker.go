package copier

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file has the loop of one worker. Pool.Copy runs it in a goroutine for each worker.

// IdlePause is the time between fetches of partitions that are caught up or failing. It also
// limits how fast the state topic grows while a run follows the source.
const IdlePause = 500 * time.Millisecond

// writer sends fetched records to the target. It is an importer for mirrors, and a producer for translated partitions.
type writer interface {
	// write sends as much of the tasks' chunks as one request holds. It sets a task's chunk to nil once that is used
	// up, or after a failure.
	write(context.Context, []*task) error
}

// worker copies partitions over its own connections. It holds one fetch response and one write at a time. The
// embedded link has those connections, and the rate limiter that all workers share, which is nil if there is no limit.
type worker struct {
	*link
	fetcher   fetcher
	writer    writer
	following bool // true if the worker goes on beyond the aims of its tasks
}

// copy repeats check, fetch and write until the deadline, or until no task is left. It returns only an error that ends
// the whole run. An error of one partition goes to that partition's machine, which retries or stops.
func (w *worker) copy(ctx context.Context, tasks []*task, deadline time.Time) error {
	idle := false // true if the last round has left nothing to fetch at once
	for {
		tasks = slices.DeleteFunc(tasks, w.isOver)
		if len(tasks) == 0 {
			return nil
		}
		if idle {
			if err := backoff.Sleep(ctx, min(IdlePause, time.Until(deadline))); err != nil {
				return err
			}
		}
		if err := check(ctx, w.link, tasks, deadline); err != nil { // looks for lost tails
			return err
		}
		backlogs, err := w.fetcher.fetch(ctx, tasks) // gives each task its chunk
		if err != nil {
			return err
		}
		if err := w.drain(ctx, tasks, deadline); err != nil {
			return err
		}
		if !time.Now().Before(deadline) {
			return nil
		}
		idle = !slices.ContainsFunc(backlogs, backlog.needsFetchNow)
	}
}

// isOver reports whether a task has stopped, or has reached its aim in a run that does not follow.
func (w *worker) isOver(t *task) bool {
	return t.StopErr() != nil || (!w.following && t.StoppedOrCaughtUp())
}

// drain writes until no task has a chunk left. Under a rate limit that can take long, so drain then stops at the
// deadline. The records that it has not written are fetched again later.
func (w *worker) drain(ctx context.Context, tasks []*task, deadline time.Time) error {
	for slices.ContainsFunc(tasks, func(t *task) bool { return t.chunk != nil }) {
		if err := w.writer.write(ctx, tasks); err != nil {
			return err
		}
		if w.limiter != nil && time.Now().After(deadline) {
			break
		}
	}
	return nil
}
