// Package keys finds the keys that the source cluster has deleted, but that the target cluster still has. That happens
// in a compacted topic if the source removes a tombstone before it was copied.
//
// A comparison reads a whole partition on both sides, and compares the latest value of each key. That takes long, so
// it runs in the background. Package act calls [Comparer.Review] in each review, the phase in which no records are
// copied. A job is the state machine that copies one partition. It decides when a comparison is due, is told by events
// how that went, and returns the entries that store the result in the state topic.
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
	following bool             // the run goes on until it is stopped, instead of ending once it has caught up
	// onEqual is called for each partition whose keys have been found equal, once that is stored.
	onEqual func(cluster.Partition)
	// results receives each comparison that has ended, and the goroutine closes it after the last. It is nil if no
	// goroutine is running.
	results chan comparison
}

// comparison is the comparison of one partition.
type comparison struct {
	job        *copier.Job
	copied     observe.CopiedRange   // the records to compare: those that the job had copied when the comparison began
	difference observe.KeyDifference // the result, unless err is set
	err        error
}

// New returns a Comparer. sides must have clients that nothing else uses.
func New(sides observe.Comparer, stateLog *state.Log, following bool, onEqual func(cluster.Partition)) *Comparer {
	return &Comparer{sides: sides, stateLog: stateLog, following: following, onEqual: onEqual}
}

// Review starts the comparisons that are due, unless earlier ones are still running, and stores the results of those
// that have ended. Unless the run is following, it waits for all of them, because there may be no later review.
func (c *Comparer) Review(ctx context.Context, jobs []*copier.Job) error {
	if !c.isRunning() {
		c.startDue(ctx, jobs)
	}
	switch {
	case !c.isRunning():
		return nil
	case c.following:
		return c.storeEnded(ctx)
	}
	return c.awaitAndStoreAll(ctx)
}

func (c *Comparer) isRunning() bool { return c.results != nil }

// startDue starts a goroutine for the jobs whose keys are due for a comparison, if there are any.
func (c *Comparer) startDue(ctx context.Context, jobs []*copier.Job) {
	var due []comparison
	for _, job := range jobs {
		if !job.KeyComparisonDue(c.following) {
			continue
		}
		job.Handle(partition.ComparingKeys{})
		due = append(due, comparison{job: job, copied: observe.CopiedRange{
			Source:         job.Source,
			Target:         job.Target,
			SourcePosition: job.Stored.SourcePosition,
			TargetEnd:      job.Stored.TargetEnd,
		}})
	}
	if len(due) == 0 {
		return
	}
	results := make(chan comparison, len(due))
	c.results = results
	go func() {
		defer close(results)
		for _, next := range due {
			next.difference, next.err = c.sides.CompareKeys(ctx, next.copied)
			results <- next
		}
	}()
}

// storeEnded stores the results that are ready, without waiting for more.
func (c *Comparer) storeEnded(ctx context.Context) error {
	for {
		select {
		case result, open := <-c.results:
			if !open {
				c.results = nil
				return nil
			}
			if err := c.store(ctx, result); err != nil {
				return err
			}
		default:
			return nil
		}
	}
}

func (c *Comparer) awaitAndStoreAll(ctx context.Context) error {
	for result := range c.results {
		if err := c.store(ctx, result); err != nil {
			return err
		}
	}
	c.results = nil
	return nil
}

// store reports a result to its job, and appends the entries that the job returns to the state topic.
func (c *Comparer) store(ctx context.Context, result comparison) error {
	job := result.job
	switch {
	case cluster.IsFatal(ctx, result.err):
		return result.err
	case !job.TargetStillHas(&c.stateLog.State, result.copied.TargetEnd): // the result is outdated
		job.Handle(partition.KeysNotCompared{})
		return nil
	case result.err != nil:
		job.Handle(partition.KeysNotCompared{Err: result.err})
		return nil
	}
	// A leftover is a key that only the target has. Leftovers do not count if they all lie below the source's log start
	// offset, and the target follows that offset, because it is then about to delete them too.
	leftoverCount, err := result.difference.LeftoverCount(ctx, c.stateLog, job.Name(), job.FollowsLogStart())
	if err != nil {
		return err
	}
	actions := job.Handle(partition.KeysCompared{DifferentCount: leftoverCount + result.difference.MissingOrChangedCount})
	if err := c.stateLog.Append(ctx, actions.Entries...); err != nil {
		return err
	}
	if !job.Stored.KeysUnknown() && !job.Stored.HasStaleKeys {
		c.onEqual(job.Name())
	}
	return nil
}

// Wait discards the remaining results, and returns when the goroutine has ended. The caller must first cancel the
// context that it has passed to Review.
func (c *Comparer) Wait() {
	if !c.isRunning() {
		return
	}
	for range c.results {
	}
	c.results = nil
}
