package copier

import (
	"context"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the last step of a worker's loop (worker.go) if offsets are translated. Each record must reach the
// target exactly once, even if the run is killed. So a write has these steps: build the batches, announce them in the
// state, produce them, and store their target offsets. A response may not show whether a batch was appended, as after a
// timeout. The method resolve then reads the target's log to find out.
//
// No code here sets a task's position. It moves when the machine's entries are appended to the state topic, because
// Append also applies them to the task's Stored.

// producer is the writer for translated partitions. It does not retry a failed batch, so that one failing partition
// does not hold up the others. The next fetch brings the batch's records again.
type producer struct {
	*link
	batcher batcher
}

// send is one task's batch in a produce request.
type send struct {
	*task
	batch batch
	err   error // the error in the target's response, kept for resolve
}

// write copies at most one batch of each task's chunk, in one produce request.
func (w *producer) write(ctx context.Context, tasks []*task) error {
	before := sumOfPositions(tasks)
	sends, entries := w.build(ctx, tasks)
	if err := w.throttleAndStore(ctx, w.batcher.used, entries); err != nil {
		return err
	}
	unresolved, err := w.produce(ctx, sends)
	if err != nil {
		return err
	}
	if err := w.resolve(ctx, unresolved); err != nil {
		return err
	}
	for _, t := range tasks {
		t.dropChunkUnlessUsable()
	}
	w.progress.Remaining.Add(before - sumOfPositions(tasks)) // subtracts the offsets that this write has dealt with
	return nil
}

// sumOfPositions adds up the positions of the tasks. A write raises the sum by the number of offsets that it has dealt
// with.
func sumOfPositions(tasks []*task) (sum int64) {
	for _, t := range tasks {
		sum += t.Stored.SourcePosition
	}
	return sum
}

// build takes one batch from each chunk until the request is full. It also returns the entries that announce the
// batches, which must be stored before the request is sent.
func (w *producer) build(ctx context.Context, tasks []*task) (sends []send, entries []state.Entry) {
	w.batcher.reset()
	for _, t := range tasks {
		if t.chunk == nil || w.batcher.full() {
			continue
		}
		var actions partition.Actions
		// next takes records from the chunk, and moves chunk.Next past them. If no case below applies, the chunk's first
		// record did not fit into this request, and the chunk waits for the next one.
		b, err := w.batcher.next(ctx, t.chunk, t.Stored)
		switch {
		case err != nil:
			t.drop(partition.SourceFailed{Err: err})
		case b.bytes != nil: // there is a batch to send
			actions = t.Handle(partition.Batched{Batch: b.Batch, SpansGap: t.chunk.PassedGap})
			sends = append(sends, send{task: t, batch: b})
		case t.chunk.Next > t.Stored.SourcePosition: // there were only transaction markers, aborted records or a gap
			actions = t.Handle(partition.Passed{NextPosition: t.chunk.Next, SpansGap: t.chunk.PassedGap})
		case t.chunk.Empty(): // the fetch has brought nothing that moves the position
			t.drop(partition.Stalled{})
		}
		entries = append(entries, actions.Entries...)
	}
	return sends, entries
}

// produce sends the batches, and stores which ones the target has appended. It returns the unresolved sends, whose
// response leaves a doubt: the batch may or may not have been appended, or an earlier attempt may have been instead.
func (w *producer) produce(ctx context.Context, sends []send) (unresolved []send, err error) {
	if len(sends) == 0 {
		return nil, nil
	}
	writes := make([]cluster.Write, len(sends))
	for i, s := range sends {
		writes[i] = cluster.Write{Ref: s.Target, Batch: s.batch.bytes}
	}
	results := w.target.Produce(ctx, writes)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	var entries []state.Entry
	for i, s := range sends {
		actions := w.report(s, partition.Produced{Batch: s.batch.Batch, Written: results[i]})
		entries = append(entries, actions.Entries...)
		if actions.NextStep == partition.ReadTargetTail { // only the target's log can tell what was appended
			s.err = results[i].Err
			unresolved = append(unresolved, s)
		}
	}
	return unresolved, w.stateLog.Append(ctx, entries...)
}

// resolve reads the end of the target's log for each of the unresolved sends. The machine then either counts the batch
// as copied, leaves it pending for another attempt, or stops the partition.
func (w *producer) resolve(ctx context.Context, sends []send) error {
	if len(sends) == 0 {
		return nil
	}
	bounds, failed, err := w.briefRetries.Target.BoundsOrErrors(ctx, namesOf(sends))
	if err != nil {
		return err
	}
	var entries []state.Entry
	for _, s := range sends {
		outcome := partition.Resolved{SendErr: s.err, ReadErr: failed[s.Name()]}
		if outcome.ReadErr == nil {
			// The tail is what follows the last copied record: nothing, a pending batch, or another producer's records.
			outcome.Tail, outcome.ReadErr = observe.ReadTargetTail(ctx, w.briefRetries.Target, s.Target, s.Stored, bounds[s.Name()].End)
		}
		if cluster.IsFatal(ctx, outcome.ReadErr) {
			return outcome.ReadErr
		}
		actions := w.report(s, outcome)
		entries = append(entries, actions.Entries...)
	}
	return w.stateLog.Append(ctx, entries...)
}

// report passes the outcome of a send to the task's machine. If the machine concludes that records are now on the
// target, report adds them to the progress counters.
func (w *producer) report(s send, outcome partition.Event) partition.Actions {
	actions := s.Handle(outcome)
	if actions.CopiedCount > 0 {
		w.count(actions.CopiedCount, s.batch.size)
	}
	return actions
}
