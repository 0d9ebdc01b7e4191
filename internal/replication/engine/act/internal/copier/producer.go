package copier

import (
	"context"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// producer writes chunks to translated partitions. Each record must reach the target exactly once, even if the run is
// killed. So the producer announces its batches in the state topic, produces them, and then stores their target
// offsets. Only this last entry moves a job's position past those records.
//
// The producer does not retry a failed batch, so that one failing partition does not hold up the others. The next fetch
// brings the batch's records again.
type producer struct {
	link    *link
	batcher batcher
}

// send is one task's batch in a produce request.
type send struct {
	task        *task
	batch       batch
	responseErr error
}

// write copies at most one batch of each task's chunk, in one produce request. It first waits for the rate limit.
// Afterwards a task keeps the rest of its chunk for the next call, provided that this rest begins at the job's position.
func (w *producer) write(ctx context.Context, tasks []*task) error {
	positionsBefore := sumOfPositions(tasks)
	sends, announcements := w.buildBatches(ctx, tasks)
	if err := w.link.throttleAndStore(ctx, w.batcher.usedBytes, announcements); err != nil {
		return err
	}
	doubtful, err := w.produce(ctx, sends)
	if err != nil {
		return err
	}
	if err := w.resolve(ctx, doubtful); err != nil {
		return err
	}
	for _, t := range tasks {
		t.dropChunkUnlessUsable()
	}
	w.link.reduceRemaining(sumOfPositions(tasks) - positionsBefore) // updates the progress that the user sees
	return nil
}

func sumOfPositions(tasks []*task) (sum int64) {
	for _, t := range tasks {
		sum += t.position()
	}
	return sum
}

// buildBatches takes one batch from each chunk. Once the request is full, the other chunks wait for the next one. It
// also returns the entries that the jobs need stored before the request is sent.
func (w *producer) buildBatches(ctx context.Context, tasks []*task) (sends []send, entries []state.Entry) {
	w.batcher.beginRequest()
	for _, t := range tasks {
		if !t.hasChunk() || w.batcher.requestIsFull() {
			continue
		}
		batch, err := w.batcher.takeBatch(ctx, t.chunk, t.job.Stored)
		spansGap := t.chunk.CrossedGap // compaction has removed records among the offsets taken
		switch {
		case err != nil:
			t.dropChunk(partition.SourceFailed{Err: err})
		case batch.hasRecords():
			actions := t.job.Handle(partition.Batched{Batch: batch.description, SpansGap: spansGap})
			entries = append(entries, actions.Entries...)
			sends = append(sends, send{task: t, batch: batch})
		case t.chunk.Next > t.position(): // there were only transaction markers, aborted records or a gap
			actions := t.job.Handle(partition.Advanced{NextPosition: t.chunk.Next, SpansGap: spansGap})
			entries = append(entries, actions.Entries...)
		case t.chunk.Empty(): // the fetch has brought nothing that moves the position
			t.dropChunk(partition.Stalled{})
		}
	}
	return sends, entries
}

// produce sends the batches, and stores which ones the target has appended. It returns the sends whose response leaves
// a doubt, as a timeout does: the target may have appended the batch, an earlier attempt, or nothing.
func (w *producer) produce(ctx context.Context, sends []send) (doubtful []send, err error) {
	if len(sends) == 0 {
		return nil, nil
	}
	writes := make([]cluster.Write, len(sends))
	for i, s := range sends {
		writes[i] = cluster.Write{Ref: s.task.job.Target, Batch: s.batch.encoded}
	}
	responses := w.link.target.Produce(ctx, writes)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	var entries []state.Entry
	for i, s := range sends {
		actions := w.report(s, partition.Produced{Batch: s.batch.description, Response: responses[i]})
		entries = append(entries, actions.Entries...)
		if actions.NextStep == partition.ReadTargetTail {
			s.responseErr = responses[i].Err
			doubtful = append(doubtful, s)
		}
	}
	return doubtful, w.link.stateLog.Append(ctx, entries...)
}

// report hands the outcome of a send to its job, and counts the records that the job now knows to be on the target.
func (w *producer) report(s send, outcome partition.Event) partition.Actions {
	actions := s.task.job.Handle(outcome)
	if actions.CopiedCount > 0 {
		w.link.countCopied(actions.CopiedCount, s.batch.uncompressedBytes)
	}
	return actions
}

// resolve reads the target's tail for each doubtful send, which is all that follows the last copied record. The job
// then either counts the batch as copied, waits for another attempt, or stops.
func (w *producer) resolve(ctx context.Context, doubtful []send) error {
	if len(doubtful) == 0 {
		return nil
	}
	partitions := make([]cluster.Partition, len(doubtful))
	for i, s := range doubtful {
		partitions[i] = s.task.job.Name()
	}
	target := w.link.briefRetries.Target
	bounds, listErrs, err := target.BoundsOrErrors(ctx, partitions)
	if err != nil {
		return err
	}
	var entries []state.Entry
	for _, s := range doubtful {
		job := s.task.job
		var tail observe.TargetTail
		readErr := listErrs[job.Name()]
		if readErr == nil {
			tail, readErr = observe.ReadTargetTail(ctx, target, job.Target, job.Stored, bounds[job.Name()].End)
		}
		if cluster.IsFatal(ctx, readErr) {
			return readErr
		}
		actions := w.report(s, partition.Resolved{Tail: tail, SendErr: s.responseErr, ReadErr: readErr})
		entries = append(entries, actions.Entries...)
	}
	return w.link.stateLog.Append(ctx, entries...)
}
