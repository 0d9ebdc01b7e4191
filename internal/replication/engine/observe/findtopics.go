package observe

import (
	"context"
	"maps"
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// This file is the first step of Observer.Snapshot: it finds the selected topics of the source.
//
// A side's metadata omits the topics that the client may not describe, so an omitted topic may still exist.
// LookUpOmitted asks for the expected topics by name. It adds each to the metadata's Topics if it exists, and to its
// Unknown if the side does not say. Only a topic that is in neither is known to be absent.

// readTopics sets snapshot.Topics to the selected topics of the source, and snapshot.DeletedOnSource to the copies whose
// topic the source has deleted.
func (o *Observer) readTopics(ctx context.Context, snapshot *Snapshot) error {
	scope, source := snapshot.Scope, snapshot.SourceMetadata
	copies, err := o.copiedTopicNames(ctx, snapshot.TargetMetadata)
	if err != nil {
		return err
	}
	copies = slices.DeleteFunc(copies, func(name string) bool { return !scope.CoversTopic(cluster.Topic{Name: name}) })
	namedByOperator := pair.LiteralNames(scope.TopicPatterns)
	seenEarlier := slices.Collect(maps.Keys(o.uncopied))
	expected := slices.Concat(copies, seenEarlier, namedByOperator)
	if err := o.pair.Source.LookUpOmitted(ctx, source, expected); err != nil {
		return err
	}
	names := slices.Collect(maps.Keys(source.Topics))
	names = slices.AppendSeq(names, maps.Keys(source.Unknown))
	slices.Sort(names)
	for _, name := range names {
		if !scope.CoversTopic(cluster.Topic{Name: name, Internal: source.Topics[name].Internal}) {
			continue
		}
		topic := &Topic{Name: name}
		topic.Source = o.topicInMetadata(source, "source", name)
		topic.Target = o.topicInMetadata(snapshot.TargetMetadata, "target", name)
		for range topic.Source.Value.PartitionCount() {
			topic.AddPartition()
		}
		snapshot.Topics = append(snapshot.Topics, topic)
	}
	snapshot.DeletedOnSource = slices.DeleteFunc(copies, source.MayHave)
	if len(snapshot.Topics) == 0 && len(scope.TopicPatterns) == 0 { // no topic, and no pattern that would explain that
		return o.probeHidden(ctx, snapshot)
	}
	return nil
}

// copiedTopicNames returns the names of the topics that the state lists as copied, except those that the target has
// certainly deleted.
func (o *Observer) copiedTopicNames(ctx context.Context, target cluster.Metadata) ([]string, error) {
	names := slices.Sorted(maps.Keys(o.pair.State().Topics))
	err := o.pair.Target.LookUpOmitted(ctx, target, names)
	return slices.DeleteFunc(names, func(name string) bool { return !target.MayHave(name) }), err
}

// topicInMetadata returns what the metadata of one side says about a topic.
func (o *Observer) topicInMetadata(metadata cluster.Metadata, side, name string) Fact[cluster.Topic] {
	if topic, exists := metadata.Topics[name]; exists {
		return PresentFact(topic, o.unknownTimes.roundBeganAt)
	}
	if err := metadata.Unknown[name]; err != nil {
		return Fact[cluster.Topic]{Certainty: o.unknownTimes.unknown(side+" "+name, err)}
	}
	return Fact[cluster.Topic]{Certainty: absent(o.unknownTimes.roundBeganAt)}
}

// probeHidden finds out whether the source shows no topics because it has none, or because the client may not describe
// them. It asks for a topic that does not exist. If the source denies that, it sets TopicsDeniedErr.
func (o *Observer) probeHidden(ctx context.Context, snapshot *Snapshot) error {
	name := o.pair.Options.StateTopic + "-probe"
	probe := cluster.Metadata{Topics: map[string]cluster.Topic{}, Unknown: map[string]error{}}
	err := o.pair.Source.LookUpOmitted(ctx, probe, []string{name})
	if cluster.Denied(probe.Unknown[name]) {
		snapshot.TopicsDeniedErr = probe.Unknown[name]
	}
	return err
}
