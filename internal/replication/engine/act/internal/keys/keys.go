// Package keys compares the keys of the partitions that may have missed a tombstone. That reads whole partitions,
// so it runs beside the copy. Package partition decides when it is due and what follows; see its tombstones.go.
package keys

import (
	"context"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// Comparer compares one partition after another, in a goroutine that uses neither the jobs nor the state.
type Comparer struct {
	sides  observe.Comparer
	log    *state.Log
	follow bool
	// results gets each comparison of the goroutine, which then closes it. It is nil if none is running.
	results chan comparison
}

// comparison is that of the records that a job had copied when it began.
type comparison struct {
	job    *copier.Job
	copied observe.KeyRange
	found  observe.KeyDifference
	err    error
}

// New returns a Comparer, which needs clients of its own. follow says that the run follows the source.
func New(sides observe.Comparer, log *state.Log, follow bool) *Comparer {
	return &Comparer{sides: sides, log: log, follow: follow}
}

// Review starts the comparisons that are due, and stores the outcomes of those that have ended.
// Unless the run follows, it waits for them.
func (k *Comparer) Review(ctx context.Context, jobs []*copier.Job) error {
	if k.results == nil {
		k.start(ctx, jobs)
	}
	for {
		c, ok := k.next(!k.follow)
		if !ok {
			return nil
		}
		if err := k.store(ctx, c); err != nil {
			return err
		}
	}
}

// Wait returns when no comparison is running. Their context must have ended.
func (k *Comparer) Wait() {
	for k.results != nil {
		k.next(true)
	}
}

func (k *Comparer) start(ctx context.Context, jobs []*copier.Job) {
	var due []comparison
	for _, j := range jobs {
		if j.KeysDue(k.follow) {
			j.Handle(partition.ComparingKeys{})
			due = append(due, comparison{job: j, copied: observe.KeyRange{Source: j.Source, Target: j.Target, Next: j.Stored.Next, End: j.Stored.End}})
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
			c.found, c.err = k.sides.Keys(ctx, c.copied)
			results <- c
		}
	}()
}

// next returns a comparison that has ended, if there is one.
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

func (k *Comparer) store(ctx context.Context, c comparison) error {
	j := c.job
	switch {
	case cluster.Fatal(ctx, c.err):
		return c.err
	case !j.StillHolds(&k.log.State, c.copied.End):
		j.Handle(partition.KeysNotCompared{})
		return nil
	case c.err != nil:
		j.Handle(partition.KeysNotCompared{Err: c.err})
		return nil
	}
	kept, err := c.found.Kept(ctx, k.log, j.Name(), j.FollowsLogStart())
	if err != nil {
		return err
	}
	actions := j.Handle(partition.KeysCompared{Different: kept + c.found.Changed})
	return k.log.Append(ctx, actions.Store...)
}
