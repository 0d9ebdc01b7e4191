// Package copier moves records from the source cluster to the target cluster. Package act calls [Pool.Copy] between
// its reviews, in which it inspects both sides. Each of the pool's workers then repeats three steps for its share of
// the partitions: it checks the source (check.go), fetches (fetcher.go), and writes (importer.go or producer.go).
//
// This package does the I/O, and package partition makes the decisions, in one state machine for each partition. A
// worker reports each outcome to the machine as an event, such as partition.Fetched, by calling [Job.Handle]. The
// machine returns actions: entries that the worker must append to the state topic, and its next step.
//
// # Terms
//
//	review     the phase between two calls of Pool.Copy, in which the run inspects both sides
//	run        one process that copies; a following run goes on until it is stopped, and any other ends at its aims
//	aim        the source offset that a partition must reach to have caught up
//	job        the state machine of one partition
//	task       a job while a worker has it, together with its chunk
//	chunk      the records that one fetch has returned for one partition, and that are not written yet
//	round      one fetch or one write of a worker, for all of its tasks; roundBytes limits its size
//	state      the progress that runs store as entries in the state topic; Job.Stored is one partition's part of it
//	position   the source offset to copy next
//	backlog    the source's records from the position on
//	bounds     a partition's log start, last stable and log end offsets, and its leader epoch
//	mirror     a target partition that keeps the source's offsets; it is written with the gateway's import request
//	translated any other target partition: the run produces its records, and the target assigns new offsets
//	pending    a translated batch that was announced in the state, and is not yet known to be on the target
//	lost tail  copied records that the source no longer has, after an unclean leader election or a restore
//	gap        source offsets whose records compaction has removed
//
// A chunk's Next is the offset after the records that have been taken from it, and its End is the source's last stable
// offset.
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
	// Waiting, unless nil, is called with a temporary error that has lasted long enough for the user to be told.
	OnLastingError func(error)
}

// Handle applies an event at the present time, and returns the machine's actions. It carries out only one of them: it
// passes LastingErr to OnLastingError. The entries and the next step are left to the caller.
func (j *Job) Handle(e partition.Event) partition.Actions {
	actions := j.Step(time.Now(), e)
	if actions.LastingErr != nil && j.OnLastingError != nil {
		j.OnLastingError(actions.LastingErr)
	}
	return actions
}

// ReconcileTarget makes sure that the state agrees with the target's log, whose present bounds the caller passes. Each
// review calls it. An earlier run may have been killed after it had sent a batch, but before it had stored the outcome. If
// the machine cannot rule that out, ReconcileTarget reads the end of the target's log, and stores what it finds there.
func (j *Job) ReconcileTarget(ctx context.Context, target observe.LogReader, log *state.Log, bounds cluster.Bounds) error {
	actions := j.Handle(partition.TargetListed{Target: bounds})
	if actions.NextStep != partition.ReadTargetTail {
		return nil
	}
	// The tail is what the target has after the last record that the state knows of: nothing, a pending batch, or
	// another producer's records.
	tail, err := observe.ReadTargetTail(ctx, target, j.Target, j.Stored, bounds.End)
	if err == nil {
		actions = j.Handle(partition.TailRead{Tail: tail, End: bounds.End})
		err = log.Append(ctx, actions.Entries...)
	}
	if cluster.IsTemporary(err) {
		j.Handle(partition.TailUnreadable{Err: err})
		return nil
	}
	return err
}

// task is a job while a worker has it.
type task struct {
	*Job
	// chunk has the records that were fetched and not yet sent, or is nil.
	chunk *cluster.Chunk
}

// drop discards the chunk, and reports the failure to the machine. The next fetch brings the same records again.
func (t *task) drop(failure partition.Event) {
	t.chunk = nil
	t.Handle(failure)
}

// dropChunkUnlessUsable decides after a write whether the rest of the chunk can be used. The chunk stays only if it has
// more records, and those begin at the position. The two can differ for two reasons: the write has failed, or the
// target has stored a delayed batch of an earlier run in place of this one.
func (t *task) dropChunkUnlessUsable() {
	if t.chunk == nil {
		return
	}
	if t.StopErr() != nil || t.chunk.Empty() || t.chunk.Next != t.Stored.SourcePosition {
		t.chunk = nil
	}
}

// tasksOf returns a task without a chunk for each job.
func tasksOf(jobs []*Job) []*task {
	tasks := make([]*task, len(jobs))
	for i, j := range jobs {
		tasks[i] = &task{Job: j}
	}
	return tasks
}

// namesOf returns the partition of each element, such as a job or a task.
func namesOf[T interface{ Name() cluster.Partition }](all []T) []cluster.Partition {
	names := make([]cluster.Partition, len(all))
	for i, one := range all {
		names[i] = one.Name()
	}
	return names
}
