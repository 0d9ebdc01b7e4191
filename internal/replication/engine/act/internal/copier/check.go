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
		if actions.NextStep == partition.CheckSource {
			due = append(due, t)
		}
	}
	if len(due) == 0 {
		return nil
	}
	bounds, failed, err := l.briefRetries.Source.BoundsOrErrors(ctx, namesOf(due))
	if err != nil {
		return err
	}
	for _, t := range due {
		outcome := partition.Checked{Source: bounds[t.Name()]}
		err := failed[t.Name()]
		if err == nil {
			outcome.Result, err = compareTails(ctx, l.briefRetries, t.Machine, outcome.Source)
		}
		if cluster.IsFatal(ctx, err) {
			return err
		}
		if err != nil {
			t.Handle(partition.SourceFailed{Err: err})
			continue
		}
		actions := t.Handle(outcome) // after a loss, its entries store that the copy is abandoned
		if err := l.stateLog.Append(ctx, actions.Entries...); err != nil {
			return err
		}
		if t.IsChecked() && time.Now().After(deadline) { // it was found intact
			break
		}
	}
	return nil
}

// compareTails compares the end of the source's log with what c has copied. There are three tests, from the cheapest to the
// most expensive. First, the source's log must not end before the position. Second, the source must not have truncated the
// leader epoch in which the records were read. Third, the last copied records must be the same on both sides.
//
// sides has the clients of the two clusters, c.Source and c.Target name the partition on each, and source has the
// present bounds of the source's partition.
func compareTails(ctx context.Context, sides observe.Comparer, c *partition.Machine, source cluster.Bounds) (found observe.TailCheck, err error) {
	found.StopCause = observe.CheckSourceEnd(source.End, c.Stored)
	if found.StopCause == nil {
		// Ask the source where the leader epoch of the last check has ended.
		found.StopCause, err = sides.CheckEpochEnd(ctx, c.Source, c.CheckedEpoch(), c.OffsetReachedInEpoch(), source)
	}
	if found.StopCause == nil && err == nil {
		// Below CompactedBelow, a missing record may only have been compacted away.
		copied := observe.CopiedPartition{Source: c.Source, Target: c.Target, Stored: c.Stored, IsMirror: c.IsMirror(), CompactedBelow: c.CompactedBelow()}
		found, err = sides.CompareLastRecords(ctx, copied, source)
	}
	if found.StopCause != nil && err == nil {
		// A topic that was deleted and recreated would look like a loss too, but is none. CheckTopicID returns an error
		// if the topic's ID has changed, and the caller then ignores the loss.
		err = sides.Source.CheckTopicID(ctx, c.Source)
	}
	return found, err
}
