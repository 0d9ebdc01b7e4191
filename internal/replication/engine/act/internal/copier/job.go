// Package copier hosts the state machines of package partition. It reads the clock, sends the requests, reports
// their outcomes as events, and stores the entries that come back. It holds the records, which the machines never see.
//
// A [Job] is one machine, and a task is a job while a worker has it. A chunk is the records of one fetch for one task.
// A worker (worker.go) alternates between its fetcher, which gives chunks to the tasks, and a writer, which empties them.
package copier

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// Job is the copy of one partition, in real time. One goroutine at a time may use it.
type Job struct {
	*partition.Copy
	// Waiting, unless nil, gets the temporary errors that last.
	Waiting func(error)
}

// Handle applies an event at the present time, and passes Actions.Report to Waiting. The caller must do the other actions.
func (j *Job) Handle(e partition.Event) partition.Actions {
	actions := j.Step(time.Now(), e)
	if actions.Report != nil && j.Waiting != nil {
		j.Waiting(actions.Report)
	}
	return actions
}

// Reconcile reports the target's bounds, and reads its tail if the copy asks for that.
func (j *Job) Reconcile(ctx context.Context, target observe.Side, log *state.Log, bounds cluster.Bounds) error {
	actions := j.Handle(partition.TargetListed{Target: bounds})
	if actions.Do != partition.ReadTail {
		return nil
	}
	tail, err := observe.ReadTail(ctx, target, j.Target, j.Stored, bounds.End)
	if err == nil {
		actions = j.Handle(partition.TailRead{Tail: tail, End: bounds.End})
		err = log.Append(ctx, actions.Store...)
	}
	if cluster.Temporary(err) {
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

// drop discards the chunk after a failure. The next fetch brings its records again.
func (t *task) drop(failure partition.Event) {
	t.chunk = nil
	t.Handle(failure)
}

// settle discards the chunk after a write, unless it has more records that follow the position. They do not
// if the write has failed, or if an earlier run's has taken its place.
func (t *task) settle() {
	if t.chunk == nil {
		return
	}
	if t.Err() != nil || t.chunk.Empty() || t.chunk.Next != t.Stored.Next {
		t.chunk = nil
	}
}

func tasksOf(jobs []*Job) []*task {
	tasks := make([]*task, len(jobs))
	for i, j := range jobs {
		tasks[i] = &task{Job: j}
	}
	return tasks
}

func namesOf[T interface{ Name() cluster.Partition }](all []T) []cluster.Partition {
	names := make([]cluster.Partition, len(all))
	for i, one := range all {
		names[i] = one.Name()
	}
	return names
}
