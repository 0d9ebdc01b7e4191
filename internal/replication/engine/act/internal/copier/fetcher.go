package copier

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// fetcher reads from the source. The first partitions of a fetch can fill its response, so it rotates their order.
type fetcher struct {
	*link
	roundBytes int
	turn       int // the task that the next fetch begins with
}

// backlog describes the records that a task had yet to copy at a fetch: those from the offset from up to end.
type backlog struct {
	task      *task
	from, end int64
	// crowdedOut is true if the task got no records, and other partitions may have filled the response.
	crowdedOut bool
}

// pressing reports whether the worker should fetch again without a pause, because the task has records left.
// A task whose position has not moved since the fetch is failing, and does not count.
func (b backlog) pressing() bool {
	position := b.task.Stored.Next
	return b.crowdedOut || b.from < position && position < b.end
}

// fetch sends one fetch for all tasks that are copying, and gives each its chunk. It returns their backlogs.
func (f *fetcher) fetch(ctx context.Context, tasks []*task) (backlogs []backlog, err error) {
	tasks = slices.DeleteFunc(slices.Clone(tasks), func(t *task) bool { return t.State() != partition.Copying })
	if len(tasks) == 0 {
		return nil, nil
	}
	f.turn %= len(tasks)
	tasks = slices.Concat(tasks[f.turn:], tasks[:f.turn])
	reads := make([]cluster.Read, len(tasks))
	for i, t := range tasks {
		reads[i] = cluster.Read{Ref: t.Source, Offset: t.Stored.Next, Epoch: new(t.Epoch())}
	}
	sent := time.Now()
	results := f.source.Fetch(ctx, reads, cluster.Committed, f.roundBytes)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}

	served := 0 // the next fetch begins after the last task that got records
	for i, got := range results {
		if got.Err == nil {
			receive(ctx, tasks[i], sent, got.Chunk)
		}
		if tasks[i].chunk != nil {
			served = i + 1
		}
	}
	f.turn += served
	if served == 0 && slices.ContainsFunc(results, throttled) {
		f.turn++ // the first partition's batch may exceed the source's quota, and must not block the others
	}

	var outOfRange []*task
	for i, got := range results {
		t := tasks[i]
		var actions partition.Actions
		switch {
		case got.Err != nil:
			actions = t.Handle(partition.FetchFailed{Failure: f.source.Failure(got.Err)})
		case t.chunk == nil:
			actions = t.Handle(partition.FoundNothing{End: got.Chunk.End, Crowded: served > 0})
		default:
			backlogs = append(backlogs, backlog{task: t, from: t.Stored.Next, end: got.Chunk.End})
		}
		switch actions.Do {
		case partition.ListSource:
			outOfRange = append(outOfRange, t)
		case partition.FetchAgain:
			backlogs = append(backlogs, backlog{task: t, crowdedOut: true})
		}
	}
	skipped, err := f.skipDeleted(ctx, outOfRange)
	return append(backlogs, skipped...), err
}

func throttled(got cluster.Fetched) bool { return errors.Is(got.Err, cluster.ErrThrottled) }

// receive gives a task its chunk, unless that would not move its position. If the partition holds an application's
// positions, which its first record may have to show, receive cuts off the records that are not released yet.
func receive(ctx context.Context, t *task, sent time.Time, chunk *cluster.Chunk) {
	t.Handle(partition.Fetched{Sent: sent, Stable: chunk.End})
	if t.NeedsSample() {
		_ = chunk.Peek(ctx, func(r *cluster.Record) bool { // the import reports a batch that cannot be read
			t.Handle(partition.Sampled{IsPosition: observe.IsConnectPosition(r)})
			return false
		})
	}
	if limit, held := t.Limit(); held {
		chunk.Cut(limit)
	}
	if !chunk.Empty() || chunk.Next > t.Stored.Next {
		t.chunk = chunk
	}
}

// skipDeleted handles the tasks whose fetch got OFFSET_OUT_OF_RANGE. If the source has deleted the records at a
// task's position, the task continues at the source's log start offset.
func (f *fetcher) skipDeleted(ctx context.Context, tasks []*task) (backlogs []backlog, err error) {
	if len(tasks) == 0 {
		return nil, nil
	}
	bounds, _, err := f.brief.Source.EachBounds(ctx, namesOf(tasks))
	if err != nil {
		return nil, err
	}
	var entries []state.Entry
	for _, t := range tasks {
		b := bounds[t.Name()]
		actions := t.Handle(partition.OutOfRange{Source: b})
		entries = append(entries, actions.Store...)
		switch actions.Do {
		case partition.ImportSkip:
			t.chunk = &cluster.Chunk{Next: b.Start}
		case partition.FetchAgain:
			f.progress.Remaining.Add(t.Stored.Next - b.Start) // subtracts the skipped offsets
		default:
			continue
		}
		backlogs = append(backlogs, backlog{task: t, from: t.Stored.Next, end: b.Stable})
	}
	return backlogs, f.log.Append(ctx, entries...)
}
