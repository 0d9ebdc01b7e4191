package act

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// beginCopies turns the target's new topics and partitions into copies, by adding them to the state. A topic gets an
// Adopt entry, and each partition a Begin entry. Each review calls it after it has created and configured the topics
// on the target.
func (p *preparer) beginCopies(ctx context.Context, snapshot *observe.Snapshot) error {
	var entries []state.Entry
	var adopted []*observe.Topic
	sourceSummary := snapshot.State.SourceSummary // lists the topics that the source has deleted
	for _, topic := range snapshot.Topics {
		if !p.isReadyOnTarget(topic) {
			continue
		}
		if p.isNewCopy(topic) {
			topic.Stored = nil // forget any earlier topic of this name, so that every partition starts over
			adopted = append(adopted, topic)
			entries = append(entries, adoptEntries(topic, &sourceSummary)...)
		}
		delete(p.justCreated, topic.Name)
		for _, partition := range topic.Partitions {
			if partition.Stored() == nil && existsOnBothSides(partition) {
				entries = append(entries, p.beginEntries(partition)...)
			}
		}
	}
	if err := p.env.pair.StateLog.Append(ctx, entries...); err != nil {
		return err
	}
	for _, topic := range adopted { // Append has added them to snapshot.State
		topic.Stored = snapshot.State.Topics[topic.Name]
	}
	return nil
}

// isReadyOnTarget reports whether a topic is on the target, and is either a copy or has been configured to become one.
// A topic is usable if it is known on both sides, needs no operator, and has had no error in this review.
func (p *preparer) isReadyOnTarget(topic *observe.Topic) bool {
	if !p.isUsable(topic) || !topic.Target.Present() || topic.Promoted() {
		return false
	}
	configuredByThisRun := p.configuredFrom[topic.Name] != nil
	return topic.Stored != nil || configuredByThisRun
}

// isNewCopy reports whether the state lacks the target topic. If the target has no topic IDs, Stored may describe a
// deleted topic of the same name, and the only evidence of that is that this run has just created the topic.
func (p *preparer) isNewCopy(topic *observe.Topic) bool {
	hasNoID := topic.Target.Value.ID == cluster.TopicID{}
	return topic.Stored == nil || (hasNoID && p.justCreated[topic.Name])
}

// adoptEntries returns the entries that add a topic to the state. If the summary lists an earlier topic of that name as
// deleted, adoptEntries takes the name off that list. Otherwise the operator's discard command, which deletes the copies
// of the listed topics, would delete the new copy.
func adoptEntries(topic *observe.Topic, summary *state.SourceSummary) (entries []state.Entry) {
	if i := slices.Index(summary.DeletedTopics, topic.Name); i >= 0 {
		summary.DeletedTopics = slices.Delete(slices.Clone(summary.DeletedTopics), i, i+1)
		updated := *summary // the entry is a copy, because a later call may change summary again
		entries = append(entries, &updated)
	}
	return append(entries, &state.Adopt{Topic: topic.Name, SourceID: topic.Source.Value.ID, TargetID: topic.Target.Value.ID})
}

func existsOnBothSides(partition *observe.Partition) bool {
	return partition.SourceBounds.Present() && partition.TargetBounds.Present()
}

// beginEntries returns the entries that add a partition to the state, with the source offset to copy next.
func (p *preparer) beginEntries(partition *observe.Partition) []state.Entry {
	source, target := partition.SourceBounds.Value, partition.TargetBounds.Value
	begin := &state.Begin{Partition: partition.Name, UnixMs: time.Now().UnixMilli()}
	if !p.env.kind.is(withMirrors) {
		// A translated copy expects an empty target, which ends where it starts. If the target has records after all, the
		// run finds them beyond that end, and reports them as another producer's.
		begin.SourcePosition, begin.TargetEnd, begin.ProducerID = source.Start, target.Start, p.producerID
		return []state.Entry{begin}
	}
	// A mirror may have records from before the state knew of it, so it continues at its own end.
	begin.SourcePosition, begin.TargetEnd = target.End, target.End
	return []state.Entry{begin, &state.Trimmed{Partition: partition.Name, SkippedBelow: firstExpectedOffset(partition)}}
}

// firstExpectedOffset returns the offset below which a new mirror is not expected to have records. If the source starts
// at 100, that is 100 for an empty mirror, but 40 for one that still has records from offset 40 on.
func firstExpectedOffset(partition *observe.Partition) int64 {
	source, target := partition.SourceBounds.Value, partition.TargetBounds.Value
	targetHasRecords := target.Start < target.End
	if targetHasRecords {
		return min(source.Start, target.Start)
	}
	return source.Start
}

// awaitsNewPartition reports whether the copy of a partition has not begun although both sides have responded, which
// means that a broker does not show the partition yet. That counts as a temporary outage of the target,
// and becomes an error only once it has lasted for the timeout.
func (p *preparer) awaitsNewPartition(snapshot *observe.Snapshot) (bool, error) {
	for _, topic := range snapshot.Topics {
		if !p.isUsable(topic) || topic.Promoted() || !topic.SourceConfigs.Known() {
			continue
		}
		for _, partition := range topic.Partitions {
			if partition.Stored() == nil && partition.SourceBounds.Known() && partition.TargetBounds.Known() {
				return true, p.env.pair.Target.TolerateUntilTimeout(&p.partitionOutage, cluster.ErrNoTopic)
			}
		}
	}
	p.partitionOutage = cluster.Outage{} // no partition is missing, so the next outage gets the full timeout
	return false, nil
}
