package copier

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

// IdlePause is the time between fetches of partitions that are caught up or failing. It also limits how fast the state
// topic grows while a run follows the source.
const IdlePause = 500 * time.Millisecond

// worker copies partitions over its own connections. It holds one fetch response and one write at a time.
type worker struct {
	link      *link // the worker's clients, and what it shares with the other workers
	fetcher   fetcher
	writer    writer
	roundSize roundSize
	following bool // the worker goes on after its tasks have caught up
}

// writer sends fetched records to the target.
type writer interface {
	// write sends as much of the tasks' chunks as one request holds. It drops a chunk that is used up, or has failed.
	write(context.Context, []*task) error
}

func newWorker(link *link, config Config) *worker {
	roundBytes := config.roundBytes()
	w := &worker{link: link, following: config.Following, fetcher: fetcher{link: link}, roundSize: newRoundSize(roundBytes)}
	if config.SameOffsets {
		w.writer = &importer{link: link, roundBytes: roundBytes, requestLimit: config.RequestLimit}
	} else {
		w.writer = &producer{link: link, batcher: batcher{
			batchBytes:   min(config.BatchBytes, roundBytes),
			roundBytes:   roundBytes,
			requestLimit: config.RequestLimit,
		}}
	}
	return w
}

// copy repeats rounds until the deadline, or until no task is left. It returns only an error that ends the whole run.
// An error of one partition goes to that partition's job, which retries or stops.
func (w *worker) copy(ctx context.Context, tasks []*task, deadline time.Time) error {
	w.fetcher.rotation.resume(tasks)
	idle := false
	for {
		tasks = slices.DeleteFunc(tasks, w.isDoneWith)
		if len(tasks) == 0 {
			return nil
		}
		if idle {
			if err := backoff.Sleep(ctx, min(IdlePause, time.Until(deadline))); err != nil {
				return err
			}
		}
		if err := checkSources(ctx, w.link, tasks, deadline); err != nil {
			return err
		}
		beganAt := time.Now()
		backlogs, err := w.fetcher.fetchChunks(ctx, tasks, w.roundSize.bytes)
		if err != nil {
			return err
		}
		fetchedBytes := sizeOfChunks(tasks)
		if err := w.writeChunks(ctx, tasks, deadline); err != nil {
			return err
		}
		w.roundSize.adapt(fetchedBytes, time.Since(beganAt))
		if !time.Now().Before(deadline) {
			return nil
		}
		idle = !slices.ContainsFunc(backlogs, backlog.needsFetchNow)
	}
}

func (w *worker) isDoneWith(t *task) bool {
	if w.following {
		return t.job.StopErr() != nil
	}
	return t.job.StoppedOrCaughtUp()
}

// writeChunks writes until no task has a chunk left. Under a rate limit that can take long, so it then stops at the
// deadline. The records that it has not written are fetched again later.
func (w *worker) writeChunks(ctx context.Context, tasks []*task, deadline time.Time) error {
	rateLimited := w.link.limiter != nil
	for slices.ContainsFunc(tasks, (*task).hasChunk) {
		if err := w.writer.write(ctx, tasks); err != nil {
			return err
		}
		if rateLimited && time.Now().After(deadline) {
			break
		}
	}
	return nil
}
