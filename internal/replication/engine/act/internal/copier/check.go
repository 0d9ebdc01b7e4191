package copier

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// check looks for a lost tail in the partitions that ask for it. After the deadline, it stops as soon as one has passed.
func check(ctx context.Context, l *link, tasks []*task, deadline time.Time) error {
	var due []*task
	for _, t := range tasks {
		actions := t.Handle(partition.Polled{})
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
			outcome.Match, err = compareTails(ctx, l.brief, t.Copy, outcome.Source)
		}
		if cluster.Fatal(ctx, err) {
			return err
		}
		if err != nil {
			t.Handle(partition.SourceFailed{Err: err})
			continue
		}
		actions := t.Handle(outcome)
		if err := l.log.Append(ctx, actions.Store...); err != nil {
			return err
		}
		if t.IsChecked() && time.Now().After(deadline) {
			break
		}
	}
	return nil
}

// compareTails tries the cheapest proof of a loss first: the log end offset, the leader epochs, and then the last records.
func compareTails(ctx context.Context, sides observe.Comparer, c *partition.Copy, source cluster.Bounds) (found observe.Match, err error) {
	found.Fault = observe.Truncated(source.End, c.Stored)
	if found.Fault == nil {
		found.Fault, err = sides.Epochs(ctx, c.Source, c.Epoch(), c.ReadInEpoch(), source)
	}
	if found.Fault == nil && err == nil {
		copied := observe.Copy{Source: c.Source, Target: c.Target, State: c.Stored, Mirror: c.IsMirror(), CompactedBelow: c.CompactedBelow()}
		found, err = sides.Ends(ctx, copied, source)
	}
	if found.Fault != nil && err == nil { // the bounds may be those of a new topic of the same name
		err = sides.Source.CheckID(ctx, c.Source)
	}
	return found, err
}
