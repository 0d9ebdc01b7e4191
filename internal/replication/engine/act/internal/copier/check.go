package copier

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file checks that the source still has the records that were copied from it. If it has lost its tail, its new
// records reuse offsets that the target has already, and the copy must stop. A worker calls check before each fetch,
// and Pool.CheckTails calls it during a review.

// check looks for a lost tail in each partition whose machine asks for a check, as it does at the start of a run and
// after a change of leader. It reports the outcome to the machine, which abandons the copy after a loss.
//
// With many partitions that can take long. So once the deadline has passed, check returns after the next partition that
// it finds intact. The worker then has at least that one to copy, and the next call checks the rest.
func check(ctx context.Context, l *link, tasks []*task, deadline time.Time) error {
	var due []*task
	for _, t := range tasks {
		actions := t.Handle(partition.Polled{}) // asks the machine whether it needs a check
		if actions.Do == partition.Check {
			due = append(due, t)
		}
	}
	if len(due) == 0 {
		return nil
	}
	bounds, failed, err := l.brief.Source.EachBounds(ctx, namesOf(due))
	if err != nil {
		return err
	}
	for _, t := range due {
		outcome := partition.Checked{Source: bounds[t.Name()]}
		err := failed[t.Name()]
		if err == nil {
			outcome.Match, err = compareTails(ctx, l.brief, t.Copy, outcome.Source) // t.Copy is the task's machine
		}
		if cluster.Fatal(ctx, err) {
			return err
		}
		if err != nil {
			t.Handle(partition.SourceFailed{Err: err})
			continue
		}
		actions := t.Handle(outcome) // after a loss, its entries store that the copy is abandoned
		if err := l.log.Append(ctx, actions.Store...); err != nil {
			return err
		}
		if t.IsChecked() && time.Now().After(deadline) { // IsChecked: the partition was found intact
			break
		}
	}
	return nil
}

// compareTails compares the end of the source's log with what c has copied. In the result, Fault describes the loss if
// there is one. There are three tests, from the cheapest to the most expensive. First, the source's log must not end
// before the position. Second, the source must not have truncated the leader epoch in which the records were read.
// Third, the last copied records must be the same on both sides.
//
// sides has the clients of the two clusters, c.Source and c.Target name the partition on each, and source has the
// present bounds of the source's partition.
func compareTails(ctx context.Context, sides observe.Comparer, c *partition.Copy, source cluster.Bounds) (found observe.Match, err error) {
	found.Fault = observe.Truncated(source.End, c.Stored)
	if found.Fault == nil {
		// At the last check, the source was in the leader epoch c.Epoch(), and its log is known to have reached the
		// offset c.ReadInEpoch() in it. Epochs asks the source where that epoch ended, and returns a fault if that is
		// earlier.
		found.Fault, err = sides.Epochs(ctx, c.Source, c.Epoch(), c.ReadInEpoch(), source)
	}
	if found.Fault == nil && err == nil {
		// Ends compares the last records. Below CompactedBelow, a missing record may only have been compacted away.
		copied := observe.Copy{Source: c.Source, Target: c.Target, State: c.Stored, Mirror: c.IsMirror(), CompactedBelow: c.CompactedBelow()}
		found, err = sides.Ends(ctx, copied, source)
	}
	if found.Fault != nil && err == nil {
		// A topic that was deleted and recreated would look like a loss too, but is none. CheckID returns an error if
		// the topic's ID has changed, and the caller then ignores the fault.
		err = sides.Source.CheckID(ctx, c.Source)
	}
	return found, err
}
