package observe

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file measures how large and how old each unfinished copy is. Runs and commands call Observer.Usage so that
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

// Usage measures each copy from which the source's retention limits could delete records once they are applied to it.
// The snapshot must have its groups already.
func (o *Observer) Usage(ctx context.Context, s *Snapshot) error {
	var partitions kadm.TopicsSet
	for _, t := range s.Topics {
		t.Usage.Certainty = absent(s.Began)
		if t.State == nil || t.State.Applied { // it has no copy, or the source's limits apply to the copy already
			continue
		}
		// A topic is measured if it has a limit on its size, or a mirror that is older than its limit on age. Its Usage
		// becomes present here, with zero figures, and addUsage raises them below.
		for _, p := range t.Partitions {
			if p.Copy() != nil && (t.limitsSize() || mayHaveExpired(s, p)) {
				t.Usage = Found(Usage{}, s.Began)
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
			if !t.Usage.Present() || p.Copy() == nil {
				continue
			}
			err := o.addUsage(ctx, s, p, storage, slowest)
			if cluster.Fatal(ctx, err) {
				return err
			}
			if err != nil { // the topic's Usage becomes unknown, so the loop skips its other partitions
				t.Usage = Fact[Usage]{Certainty: Certainty{Since: s.Began, Reason: err}}
			}
		}
	}
	return ctx.Err()
}

// limitsSize reports whether the source's topic has a retention.bytes.
func (t *Topic) limitsSize() bool { return t.Configs.Value.Configs.Retention("retention.bytes") >= 0 }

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
	limit := p.Topic.Configs.Value.Configs.Retention("retention.ms")
	return s.Same && limit >= 0 && s.Began.UnixMilli()-p.copyBegan() > limit
}

// copyBegan returns when the partition's copy began, in Unix milliseconds. The state's field CaughtUp starts out as
// that time. For a compacted partition, a run later overwrites it with a time at which the copy had missed no
// tombstone, or with 0 while that is unknown. The result can then be too late or too early.
func (p *Partition) copyBegan() int64 { return p.Copy().CaughtUp }

// addUsage measures one partition, and raises the figures in its topic's Usage if the partition's are higher. storage
// has the sizes that the target reports, and slowest the lowest commit in each partition.
func (o *Observer) addUsage(ctx context.Context, s *Snapshot, p *Partition, storage map[cluster.Partition]cluster.Stored, slowest map[cluster.Partition]int64) error {
	target := p.Target.Value
	first := max(target.Start, p.Source.Value.Start) // the target offset of the first record that the source still has
	if !s.Same {
		translated, reached, err := o.pair.Log.Translate(ctx, p.Name, p.Source.Value.Start)
		if !reached { // the copy has not come that far, so it has no record that the source still has
			return err
		}
		first = translated
	}
	if !p.Target.Known() {
		return p.Target.Reason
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
	// Sample is a Scan that fetches little. The function stops it after the first record.
	return o.target.Sample(ctx, firstUnread, target.End, func(r *cluster.Record) bool {
		// The record was not copied before it was produced, nor before the copy began.
		earliestStored := time.UnixMilli(max(r.Timestamp, p.copyBegan()))
		u.UnreadAge = max(u.UnreadAge, s.Began.Sub(earliestStored))
		return false
	})
}
