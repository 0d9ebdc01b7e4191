package observe

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// This file is the step of Observer.Snapshot that finds out which copies are still mirrors, and how far each has come.
// The target knows both better than the state. A mirror has the topic config mirror.source, which names the source's
// cluster and topic, and which its promotion removes. And a mirror's position is simply its log end offset.

// readMirrors reads mirror.source into ActualMirrorSource for each topic that may be a mirror, and updates its state.
//
// It reads the config after the target's bounds. So if a topic still has the config, no producer could write there when
// the bounds were read, and they cover only copied records.
func (o *Observer) readMirrors(ctx context.Context, snapshot *Snapshot) error {
	var unpromoted []string
	for _, topic := range snapshot.Topics {
		topic.ActualMirrorSource.Certainty = absent(snapshot.BeganAt) // unless the target says otherwise below
		if snapshot.SameOffsets && topic.Target.Present() && !topic.Promoted() {
			unpromoted = append(unpromoted, topic.Name)
		}
	}
	described, describeErr := o.target.Describe(ctx, kmsg.ConfigResourceTypeTopic, unpromoted, mirror.SourceConfig)
	for name, configs := range described {
		topic := snapshot.Topic(name)
		topic.ActualMirrorSource = o.mirrorSourceInConfigs(name, configs)
		if topic.Stored == nil {
			continue
		}
		switch topic.ActualMirrorSource.Presence {
		case Present:
			topic.storeMirrorBounds()
		case Absent:
			if err := o.recordPromotion(ctx, topic); err != nil {
				return err
			}
		}
	}
	return describeErr
}

func (o *Observer) mirrorSourceInConfigs(name string, configs cluster.Description) Fact[string] {
	source := configs.Effective[mirror.SourceConfig]
	switch {
	case configs.Err != nil:
		return Fact[string]{Certainty: o.unknownMirrorSource(name, configs.Err)}
	case source != "":
		return PresentFact(source, o.unknownTimes.roundBeganAt)
	}
	return Fact[string]{Certainty: absent(o.unknownTimes.roundBeganAt)}
}

// unknownMirrorSource says that a topic's mirror.source is unknown, why, and since which snapshot.
func (o *Observer) unknownMirrorSource(topic string, reason error) Certainty {
	factKey := "mirror " + topic
	return o.unknownTimes.unknown(factKey, reason)
}

// storeMirrorBounds puts the target's bounds into the state of each partition, in memory only.
func (t *Topic) storeMirrorBounds() {
	for _, partition := range t.Partitions {
		stored := t.Stored.Partitions[partition.Name.Index]
		if stored != nil && partition.TargetBounds.Present() {
			stored.SetMirrorBounds(partition.TargetBounds.Value.Start, partition.TargetBounds.Value.End)
		}
	}
}

// recordPromotion handles a topic that the target has promoted, although the state still lists it as a mirror. It asks
// the target where the copied records end, because producers may have written beyond them, and adds that to the state.
// Only a process that has claimed the state topic, as a run does, stores it there. Any other keeps it in memory.
func (o *Observer) recordPromotion(ctx context.Context, topic *Topic) error {
	ends, err := o.target.ImportedEnds(ctx, topic.Target.Value)
	if cluster.IsFatal(ctx, err) {
		return err
	}
	if err != nil {
		topic.ActualMirrorSource.Certainty = o.unknownMirrorSource(topic.Name, err)
		return nil
	}
	return o.pair.RecordPromotion(ctx, topic.Name, ends)
}
