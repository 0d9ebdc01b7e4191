package copier

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

// IdlePause is the time between fetches of partitions that are caught up or failing. It also
// limits how fast the state topic grows while a run follows the source.
const IdlePause = 500 * time.Millisecond

// writer is an importer or a producer.
type writer interface {
	// write sends as much of the chunks as one request holds.
	write(context.Context, []*task) error
}

// worker copies partitions over its own connections. It holds one fetch response and one write at a time.
type worker struct {
	*link
	fetcher fetcher
	writer  writer
	follow  bool
}

// copy checks, fetches and writes until the deadline. An error ends the run; one that concerns a partition stops its job.
func (w *worker) copy(ctx context.Context, tasks []*task, deadline time.Time) error {
	for idle := false; ; {
		tasks = slices.DeleteFunc(tasks, func(t *task) bool { return t.Err() != nil || !w.follow && t.Done() })
		if len(tasks) == 0 {
			return nil
		}
		if idle {
			if err := backoff.Sleep(ctx, min(IdlePause, time.Until(deadline))); err != nil {
				return err
			}
		}
		if err := check(ctx, w.link, tasks, deadline); err != nil {
			return err
		}
		backlogs, err := w.fetcher.fetch(ctx, tasks)
		if err != nil {
			return err
		}
		if err := w.drain(ctx, tasks, deadline); err != nil || !time.Now().Before(deadline) {
			return err
		}
		idle = !slices.ContainsFunc(backlogs, backlog.pressing)
	}
}

// drain writes all chunks. With a rate limit that can take long, so it then ends at the deadline.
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
