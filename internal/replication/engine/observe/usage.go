package observe

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file measures how large and how old each unfinished copy is. Runs and commands call Observer.AddUsage so that
// package assess can tell whether finishing a topic would make the target delete records.

// Usage is the size and the age of a copy. Retention applies to a copy once it is finished, and package assess
// uses these figures to warn if it would then delete records that the source still has.
type Usage struct {
	// Bytes is the size on the target of the records that the source still has, in the largest partition.
	Bytes int64
	// OnIggy is true if the target stores the topic in Iggy, one of the gateway's stores, where retention deletes
	// single records, not whole segments.
	OnIggy bool
	// UnreadAge is the age of the oldest record that a group has yet to read, counted from the earliest time at which
	// it can have been copied. It is measured only on Iggy, and shows whether retention.ms would delete that record.
	UnreadAge time.Duration
}

var errNoSize = errors.New("the target does not report the topic's size")

// AddUsage measures each copy from which the source's retention limits could delete records once they are applied to it.
// The snapshot must have its groups already.
func (o *Observer) AddUsage(ctx context.Context, s *Snapshot) error {
	var partitions kadm.TopicsSet
	for _, t := range s.Topics {
		t.Usage.Certainty = absent(s.BeganAt)
		if t.Stored == nil || t.Stored.FullyFinished { // it has no copy, or the source's limits apply to the copy already
			continue
		}
		// A topic is measured if it has a limit on its size, or a mirror that is older than its limit on age. Its Usage
		// becomes present here, with zero figures, and measurePartition raises them below.
		for _, p := range t.Partitions {
			if p.Stored() != nil && (t.limitsSize() || mayHaveExpired(s, p)) {
				t.Usage = PresentFact(Usage{}, s.BeganAt)
				partitions.Add(t.Name, p.Name.Index)
			}
		}
	}
	if len(partitions) == 0 {
		return nil
	}
	storage := o.target.Storage(ctx, partitions) // the size of each partition, and whether it is in Iggy
	slowest := lowestCommits(s.Groups)
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			if !t.Usage.Present() || p.Stored() == nil {
				continue
			}
			err := o.measurePartition(ctx, s, p, storage, slowest)
			if cluster.IsFatal(ctx, err) {
				return err
			}
			if err != nil { // the topic's Usage becomes unknown, so the loop skips its other partitions
				t.Usage = Fact[Usage]{Certainty: Certainty{Since: s.BeganAt, Err: err}}
			}
		}
	}
	return ctx.Err()
}

// limitsSize reports whether the source's topic has a retention.bytes.
func (t *Topic) limitsSize() bool {
	return t.SourceConfigs.Value.Effective.Retention("retention.bytes") >= 0
}

// lowestCommits returns the lowest offset that any group has in each partition of the target.
func lowestCommits(groups []*Group) map[cluster.Partition]int64 {
	lowest := map[cluster.Partition]int64{}
	for _, g := range groups {
		for _, o := range g.Offsets {
			other, exists := lowest[o.Partition]
			if o.Target.At >= 0 && (!exists || o.Target.At < other) { // At is the committed offset, or -1
				lowest[o.Partition] = o.Target.At
			}
		}
	}
	return lowest
}

// mayHaveExpired reports whether a mirror has existed for longer than retention.ms, so that Iggy could delete its first
// records. Iggy counts a record's age from when it was copied, and not from its timestamp.
func mayHaveExpired(s *Snapshot, p *Partition) bool {
	limit := p.Topic.SourceConfigs.Value.Effective.Retention("retention.ms")
	return s.SameOffsets && limit >= 0 && s.BeganAt.UnixMilli()-p.copyBegan() > limit
}

// copyBegan returns when the partition's copy began, in Unix milliseconds. The state's field KeysKnownAtMs starts out
// as that time. For a compacted partition, a run later overwrites it with a time at which the copy had missed no
// tombstone, or with 0 while that is unknown. The result can then be too late or too early.
func (p *Partition) copyBegan() int64 { return p.Stored().KeysKnownAtMs }

// measurePartition measures one partition, and raises the figures in its topic's Usage if the partition's are higher.
// storage has the sizes that the target reports, and slowest the lowest commit in each partition.
func (o *Observer) measurePartition(ctx context.Context, s *Snapshot, p *Partition, storage map[cluster.Partition]cluster.Stored, slowest map[cluster.Partition]int64) error {
	target := p.TargetBounds.Value
	first := max(target.Start, p.SourceBounds.Value.Start) // the target offset of the first record that the source still has
	if !s.SameOffsets {
		translated, reached, err := o.pair.StateLog.Translate(ctx, p.Name, p.SourceBounds.Value.Start)
		if !reached { // the copy has not come that far, so it has no record that the source still has
			return err
		}
		first = translated
	}
	if !p.TargetBounds.Known() {
		return p.TargetBounds.Err
	}
	kept := target.End - first // the number of target offsets whose records the source still has
	if kept <= 0 {
		return nil
	}
	stored, reported := storage[p.Name]
	if !reported && p.Topic.limitsSize() {
		return errNoSize
	}
	total := max(kept, target.End-target.Start)
	keptBytes := float64(stored.Bytes) * float64(kept) / float64(total) // as if all records had the same size
	u := &p.Topic.Usage.Value
	u.Bytes = max(u.Bytes, int64(keptBytes))
	u.OnIggy = stored.OnIggy

	commit, hasReaders := slowest[p.Name]
	if !hasReaders || !stored.OnIggy || !mayHaveExpired(s, p) {
		return nil
	}
	firstUnread := cluster.Read{Ref: p.TargetRef(), Offset: max(commit, first)}
	// Only the first record is read.
	return o.target.ScanFew(ctx, firstUnread, target.End, func(r *cluster.Record) bool {
		// The record was not copied before it was produced, nor before the copy began.
		earliestStored := time.UnixMilli(max(r.Timestamp, p.copyBegan()))
		u.UnreadAge = max(u.UnreadAge, s.BeganAt.Sub(earliestStored))
		return false
	})
}
