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

// fetcher reads from the source. The first partitions of a fetch can fill its response, so they take turns.
type fetcher struct {
	*link
	roundBytes int
	turn       int // the task that the next fetch begins with
}

// backlog is a task for which the source had records from one offset to another.
type backlog struct {
	task      *task
	from, end int64
	// crowdedOut says that the response had no space for any of them.
	crowdedOut bool
}

// pressing reports whether more records are waiting, and the task is not failing.
func (b backlog) pressing() bool {
	position := b.task.Stored.Next
	return b.crowdedOut || b.from < position && position < b.end
}

// fetch gives new chunks to the tasks that are copying.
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

	served := 0 // the tasks up to the last that got records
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
		f.turn++ // the first partition's batch may be above the quota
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

// receive cuts off the records that must wait, and gives the task the rest if that leads beyond its position.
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

// skipDeleted lists the source's bounds for the tasks whose position it has refused.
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
			f.progress.Remaining.Add(t.Stored.Next - b.Start)
		default:
			continue
		}
		backlogs = append(backlogs, backlog{task: t, from: t.Stored.Next, end: b.Stable})
	}
	return backlogs, f.log.Append(ctx, entries...)
}
