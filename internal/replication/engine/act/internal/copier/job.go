package copier

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// Job is the state machine of one partition, connected to the real clock. Only one goroutine at a time may use it.
type Job struct {
	*partition.Machine
	// OnLastingError, unless nil, is called with a temporary error that has lasted long enough for the user to be told.
	OnLastingError func(error)

	wait wait
}

// Handle applies an event at the present time, and reports any lasting error. The caller must store the returned
// entries, and take the next step.
func (j *Job) Handle(event partition.Event) partition.Actions {
	actions := j.Step(time.Now(), event)
	if actions.LastingErr != nil && j.OnLastingError != nil {
		j.OnLastingError(actions.LastingErr)
	}
	return actions
}

// ReconcileTargets makes sure that the stored progress of each job agrees with the target's log. Each review calls it. An
// earlier run may have been killed after it had sent a batch, but before it had stored the outcome. If a machine cannot rule
// that out, ReconcileTargets reads what follows the last copied record on the target, and stores what it finds there.
func ReconcileTargets(ctx context.Context, target observe.LogReader, stateLog *state.Log, snapshot *observe.Snapshot, jobs []*Job) error {
	var due []*Job
	var reads []*observe.TargetTailRead
	for _, job := range jobs {
		bounds := snapshot.Partition(job.Name()).TargetBounds.Value
		actions := job.Handle(partition.TargetListed{Target: bounds})
		if actions.NextStep == partition.ReadTargetTail {
			due = append(due, job)
			reads = append(reads, &observe.TargetTailRead{Ref: job.Target, Stored: job.Stored, End: bounds.End})
		}
	}
	observe.ReadTargetTails(ctx, target, reads)
	for i, job := range due {
		if err := job.reconcile(ctx, stateLog, reads[i]); err != nil {
			return err
		}
	}
	return nil
}

func (j *Job) reconcile(ctx context.Context, stateLog *state.Log, read *observe.TargetTailRead) error {
	err := read.Err
	if err == nil {
		actions := j.Handle(partition.TailRead{Tail: read.Tail, End: read.End})
		err = stateLog.Append(ctx, actions.Entries...)
	}
	if cluster.IsTemporary(err) {
		j.Handle(partition.TailUnreadable{Err: err})
		return nil
	}
	return err
}

// task is a job while a worker has it.
type task struct {
	job   *Job
	chunk *cluster.Chunk // the records that were fetched and not yet written, or nil
}

// tasksOf returns a task without a chunk for each job.
func tasksOf(jobs []*Job) []*task {
	tasks := make([]*task, len(jobs))
	for i, job := range jobs {
		tasks[i] = &task{job: job}
	}
	return tasks
}

func partitionsOf(tasks []*task) []cluster.Partition {
	partitions := make([]cluster.Partition, len(tasks))
	for i, t := range tasks {
		partitions[i] = t.job.Name()
	}
	return partitions
}

func sizeOfChunks(tasks []*task) (bytes int) {
	for _, t := range tasks {
		if t.hasChunk() {
			bytes += t.chunk.Size()
		}
	}
	return bytes
}

func (t *task) position() int64 { return t.job.Stored.SourcePosition }

func (t *task) hasChunk() bool { return t.chunk != nil }

// dropChunk discards the chunk, and tells the job why. The next fetch brings the same records again.
func (t *task) dropChunk(failure partition.Event) {
	t.chunk = nil
	t.job.Handle(failure)
}

// dropChunkUnlessUsable is called after a write. It keeps the rest of the chunk only if that begins at the job's position.
// Say that a worker takes the records 10 to 19 from the chunk, and fails to write them. The position is still 10, but the
// rest of the chunk begins at 20, so the worker has to fetch again. The two can also differ if the target has stored an
// earlier run's delayed batch in place of this one.
func (t *task) dropChunkUnlessUsable() {
	if !t.hasChunk() {
		return
	}
	usable := t.job.StopErr() == nil && !t.chunk.Empty() && t.chunk.Next == t.position()
	if !usable {
		t.chunk = nil
	}
}
