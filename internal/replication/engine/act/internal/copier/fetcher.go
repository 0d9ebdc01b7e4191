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

// This file has the second step of a worker's loop (worker.go). The fetcher sends one fetch for all of the worker's
// tasks, and leaves the records in each task's chunk, where the writer finds them.

// fetcher reads from the source. A broker fills a fetch response in the order of the request, so the first partitions
// can crowd out the others. The fetcher therefore rotates their order.
type fetcher struct {
	*link
	roundBytes int // the size limit of a fetch response
	turn       int // the index of the task that comes first in the next fetch
}

// backlog describes the records that a task had yet to copy at the time of a fetch. After it has written the chunks,
// the worker uses the backlogs to decide whether it may sleep before the next fetch.
type backlog struct {
	task *task
	// from was the task's position, and end the offset up to which the source could be read.
	from, end int64
	// crowdedOut is true if the task got no records, and other partitions may have filled the response.
	crowdedOut bool
}

// needsFetchNow reports whether the worker should fetch again at once, because the task has records left. The worker
// asks after the write. If the task got records and its position has still not moved, the write has failed. Such a task
// must wait, or else the worker would spin.
func (b backlog) needsFetchNow() bool {
	position := b.task.Stored.SourcePosition
	moved := b.from < position
	return b.crowdedOut || (moved && position < b.end)
}

// fetch sends one fetch for all tasks whose machine allows it, and gives each its chunk. It returns their backlogs.
func (f *fetcher) fetch(ctx context.Context, tasks []*task) (backlogs []backlog, err error) {
	tasks = slices.DeleteFunc(slices.Clone(tasks), func(t *task) bool { return t.State() != partition.Copying })
	if len(tasks) == 0 {
		return nil, nil
	}
	f.turn %= len(tasks)
	tasks = slices.Concat(tasks[f.turn:], tasks[:f.turn]) // rotate, so that the task at f.turn is first
	reads := make([]cluster.Read, len(tasks))
	for i, t := range tasks {
		// The fetch fails if the source's leader epoch has changed since the last check for a lost tail.
		reads[i] = cluster.Read{Ref: t.Source, Offset: t.Stored.SourcePosition, Epoch: new(t.CheckedEpoch())}
	}
	sent := time.Now()
	results := f.source.Fetch(ctx, reads, cluster.Committed, f.roundBytes)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	crowded := f.distribute(ctx, tasks, sent, results)
	return f.report(ctx, tasks, results, crowded)
}

// distribute gives each task its chunk, and reports whether any task got one. It also advances f.turn, so that the next
// fetch begins after the last task that got one. sent is when the fetch was sent.
func (f *fetcher) distribute(ctx context.Context, tasks []*task, sent time.Time, results []cluster.Fetched) bool {
	served := 0 // the number of tasks up to and including the last one that got a chunk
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
		// The source's quota may have rejected the response only because the first partition's batch is too large. Let
		// another partition go first, so that this one does not block them all.
		f.turn++
	}
	return served > 0
}

// report tells the machines of the tasks that got no chunk why that is, and returns the backlogs of all tasks.
// crowded is true if any task got records, which may have filled the response.
func (f *fetcher) report(ctx context.Context, tasks []*task, results []cluster.Fetched, crowded bool) (backlogs []backlog, err error) {
	var outOfRange []*task
	for i, got := range results {
		t := tasks[i]
		var actions partition.Actions
		switch {
		case got.Err != nil:
			actions = t.Handle(partition.FetchFailed{Failure: f.source.Failure(got.Err)})
		case t.chunk == nil:
			actions = t.Handle(partition.FoundNothing{LastStable: got.Chunk.End, Crowded: crowded})
		default:
			backlogs = append(backlogs, backlog{task: t, from: t.Stored.SourcePosition, end: got.Chunk.End})
		}
		switch actions.NextStep {
		case partition.ListSource: // the fetch got OFFSET_OUT_OF_RANGE
			outOfRange = append(outOfRange, t)
		case partition.FetchAgain: // the task has records to copy, but the response had no room for them
			backlogs = append(backlogs, backlog{task: t, crowdedOut: true})
		}
	}
	skipped, err := f.skipDeleted(ctx, outOfRange)
	return append(backlogs, skipped...), err
}

func throttled(got cluster.Fetched) bool { return errors.Is(got.Err, cluster.ErrThrottled) }

// receive reports a successful fetch to the task's machine, and gives the task the chunk. It discards a chunk that has
// no records and would not move the position.
//
// Some partitions hold an application's checkpoints, such as the offsets of Kafka Connect. Their records must wait
// until the target has the data that they refer to. receive shows the first record to a machine that has yet to decide
// whether its partition is of that kind. If it is, receive cuts off the records that must wait.
func receive(ctx context.Context, t *task, sent time.Time, chunk *cluster.Chunk) {
	t.Handle(partition.Fetched{SentAt: sent, LastStable: chunk.End})
	if t.NeedsSample() { // the machine has yet to decide
		_ = chunk.Peek(ctx, func(r *cluster.Record) bool { // if the batch is unreadable, the importer reports that
			t.Handle(partition.Sampled{IsCheckpoint: observe.IsConnectCheckpoint(r)})
			return false // the first record is enough
		})
	}
	if limit, held := t.CheckpointLimit(); held { // held: the records from the offset limit on must wait
		chunk.Cut(limit)
	}
	if !chunk.Empty() || chunk.Next > t.Stored.SourcePosition {
		t.chunk = chunk
	}
}

// skipDeleted handles the tasks whose fetch got OFFSET_OUT_OF_RANGE. If the source has deleted the records at a
// task's position, the task continues at the source's log start offset.
func (f *fetcher) skipDeleted(ctx context.Context, tasks []*task) (backlogs []backlog, err error) {
	if len(tasks) == 0 {
		return nil, nil
	}
	bounds, _, err := f.briefRetries.Source.BoundsOrErrors(ctx, namesOf(tasks))
	if err != nil {
		return nil, err
	}
	var entries []state.Entry
	for _, t := range tasks {
		// b is zero if the partition's bounds could not be read. The machine then skips nothing.
		b := bounds[t.Name()]
		actions := t.Handle(partition.OutOfRange{Source: b})
		entries = append(entries, actions.Entries...)
		switch actions.NextStep {
		// A mirror must skip the same offsets. For a chunk without records, the importer sends an import that only
		// moves the mirror's end to Next.
		case partition.ImportSkip:
			t.chunk = &cluster.Chunk{Next: b.Start}
		// A translated copy only needs the entries. They move its position to b.Start when they are appended below, so
		// t.Stored.SourcePosition is still the old position here.
		case partition.FetchAgain:
			f.progress.Remaining.Add(t.Stored.SourcePosition - b.Start) // subtracts the skipped offsets
		default: // the machine skips nothing
			continue
		}
		backlogs = append(backlogs, backlog{task: t, from: t.Stored.SourcePosition, end: b.LastStable})
	}
	return backlogs, f.stateLog.Append(ctx, entries...)
}
