// Package keys finds the keys that the source cluster has deleted, but that the target cluster still has. That happens
// in a compacted topic if the source removes a tombstone before it was copied.
//
// A comparison reads a whole partition on both sides, and compares the latest value of each key. That takes long, so
// it runs in the background. Package act calls [Comparer.Review] in each review, the phase in which no records are
// copied. A job is the state machine that copies one partition. It decides when a comparison is due, and what to
// store in the state topic about the result; see tombstones.go in package partition.
package keys

import (
	"context"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// Comparer compares one partition after another in a background goroutine. That goroutine needs no lock, because only
// the method Review uses the jobs and the state topic, in its caller's goroutine.
type Comparer struct {
	sides     observe.Comparer // the clients of the source and the target
	stateLog  *state.Log       // the state topic
	following bool
	// results receives each comparison that has ended, and the goroutine closes it after the last. It is nil if no
	// goroutine is running.
	results chan comparison
}

// comparison is the comparison of one partition.
type comparison struct {
	job    *copier.Job
	copied observe.CopiedRange   // the records to compare: those that the job had copied when the comparison began
	found  observe.KeyDifference // the result, unless err is set
	err    error
}

// New returns a Comparer. sides must have clients that nothing else uses. following is true if the copy goes on until it
// is stopped, instead of ending once it has caught up.
func New(sides observe.Comparer, log *state.Log, following bool) *Comparer {
	return &Comparer{sides: sides, stateLog: log, following: following}
}

// Review starts the comparisons that are due, unless earlier ones are still running, and stores the results of those
// that have ended. Unless the run is following, it waits for all of them, because there may be no later review.
func (k *Comparer) Review(ctx context.Context, jobs []*copier.Job) error {
	if k.results == nil {
		k.start(ctx, jobs)
	}
	for {
		c, ok := k.next(!k.following)
		if !ok {
			return nil
		}
		if err := k.store(ctx, c); err != nil {
			return err
		}
	}
}

// Wait discards the remaining results, and returns when the goroutine has ended. The caller must first cancel the
// context that it has passed to Review.
func (k *Comparer) Wait() {
	for k.results != nil {
		k.next(true)
	}
}

// start starts a goroutine for the jobs whose keys are due for a comparison, if there are any.
func (k *Comparer) start(ctx context.Context, jobs []*copier.Job) {
	var due []comparison
	for _, j := range jobs {
		if j.KeyComparisonDue(k.following) {
			j.Handle(partition.ComparingKeys{}) // tells the job that a comparison has begun
			due = append(due, comparison{job: j, copied: observe.CopiedRange{Source: j.Source, Target: j.Target, SourcePosition: j.Stored.SourcePosition, TargetEnd: j.Stored.TargetEnd}})
		}
	}
	if len(due) == 0 {
		return
	}
	results := make(chan comparison, len(due))
	k.results = results
	go func() {
		defer close(results)
		for _, c := range due {
			c.found, c.err = k.sides.CompareKeys(ctx, c.copied)
			results <- c
		}
	}()
}

// next returns a comparison that has ended. If wait is true, it waits for one that is still running. ok is false if
// there is none to return.
func (k *Comparer) next(wait bool) (c comparison, ok bool) {
	if k.results == nil {
		return c, false
	}
	select {
	case c, ok = <-k.results:
	default:
		if !wait {
			return c, false
		}
		c, ok = <-k.results
	}
	if !ok {
		k.results = nil
	}
	return c, ok
}

// store reports the result of a comparison to its job, and appends the entries that the job returns to the state topic.
func (k *Comparer) store(ctx context.Context, c comparison) error {
	j := c.job
	switch {
	case cluster.IsFatal(ctx, c.err):
		return c.err
	case !j.TargetStillHas(&k.stateLog.State, c.copied.TargetEnd):
		j.Handle(partition.KeysNotCompared{})
		return nil
	case c.err != nil:
		j.Handle(partition.KeysNotCompared{Err: c.err})
		return nil
	}
	// kept is 0 if the target is about to delete those keys anyway. That is so if they all lie below the source's log
	// start offset, and the target deletes old records as the source does.
	kept, err := c.found.LeftoverCount(ctx, k.stateLog, j.Name(), j.FollowsLogStart())
	if err != nil {
		return err
	}
	actions := j.Handle(partition.KeysCompared{DifferentCount: kept + c.found.MissingOrChangedCount})
	return k.stateLog.Append(ctx, actions.Entries...)
}
