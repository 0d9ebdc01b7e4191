package observe

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file finds out from offsets alone whether the source has lost copied records, as after an unclean leader election.
// Say that 100 records were copied, and the source falls back to 90. While its log ends below 100, CheckSourceEnd shows
// that. Once producers have filled the log again, CheckEpochEnds still does.

// CheckSourceEnd returns a stop cause if the source's log end offset is below the position of a copy.
func CheckSourceEnd(end int64, stored *state.Partition) error {
	if end >= stored.SourcePosition {
		return nil
	}
	return fmt.Errorf("the source has lost records: its log ends at offset %d, but %d were copied; %s",
		end, stored.SourcePosition, SaveAndRecopyAdvice)
}

// CheckEpochEnds finds truncations as a Kafka follower does. If the caller has read up to offset 100 in leader epoch 4,
// and the source says that epoch 4 has ended at 90, the source has lost the records from 90 on.
func (c Comparer) CheckEpochEnds(ctx context.Context, tails []*Tail) {
	var (
		asked   []*Tail
		lookups []*cluster.EpochLookup
	)
	for _, t := range tails {
		// There is nothing to check without an epoch, within the same one, or if the source has deleted all that was read.
		if t.settled() || t.Epoch < 0 || t.Epoch == t.SourceBounds.LeaderEpoch || t.ReachedInEpoch <= t.SourceBounds.Start {
			continue
		}
		asked = append(asked, t)
		lookups = append(lookups, &cluster.EpochLookup{Ref: t.Source, Epoch: t.Epoch})
	}
	c.Source.LookUpEpochEnds(ctx, lookups)
	for i, t := range asked {
		end := lookups[i].End
		t.Err = lookups[i].Err
		// An end at the log start offset proves nothing: a leader also responds so if it has no record of the epoch left.
		if t.Err == nil && t.SourceBounds.Start < end && end < t.ReachedInEpoch {
			t.StopCause = errRecordReplaced(end)
		}
	}
}

// errRecordReplaced returns the stop cause for an offset at which the source no longer has what was copied.
func errRecordReplaced(offset int64) error {
	return fmt.Errorf("the source has lost records: offset %d has changed since it was copied; %s", offset, SaveAndRecopyAdvice)
}
