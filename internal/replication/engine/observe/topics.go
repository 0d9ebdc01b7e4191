package observe

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file compares the topics of both sides: their numbers of partitions, and the configs of mirrors. Package assess
// treats their differences like those of any other setting.

// TopicShape is a topic's name and number of partitions, as an Item.
type TopicShape struct {
	Name           string
	PartitionCount int
	// ConfigsKnown is true if the source's configs of the topic are known, and so are part of the comparison.
	ConfigsKnown bool
}

// Key implements Item.
func (t TopicShape) Key() string { return t.Name }

// Content implements Item.
func (t TopicShape) Content() string { return strconv.Itoa(t.PartitionCount) }

func (t TopicShape) String() string { return "the topic " + t.Name }

// IsLiveMirror reports whether the target's topic is known to be a mirror of the source's topic. That is no longer so
// once it is promoted, or the source has deleted or recreated the topic. t may be nil.
func (t *Topic) IsLiveMirror() bool {
	if t == nil || t.Stored == nil {
		return false
	}
	return t.Source.Present() && t.ActualMirrorSource.Present() && !t.RecreatedOnSource() && !t.Promoted()
}

// CompareTopics sets settings.Topics and settings.TopicConfigs. It takes the source's topics and configs from the
// snapshot, and reads the mirrors' configs from the target.
//
// It covers the mirrors, and the selected topics that only the target has and that no run has copied. Package assess has
// other checks for the remaining topics.
func (o *Observer) CompareTopics(ctx context.Context, snapshot *Snapshot, settings *Settings) (err error) {
	var (
		source, target     []TopicShape
		mirrorsWithConfigs []string
	)
	for _, name := range slices.Sorted(maps.Keys(snapshot.TargetMetadata.Topics)) {
		targetTopic := snapshot.TargetMetadata.Topics[name]
		targetShape := TopicShape{Name: name, PartitionCount: targetTopic.PartitionCount()}
		topic := snapshot.Topic(name) // nil if it is not selected, or the source lacks it
		switch {
		case topic.IsLiveMirror():
			configsKnown := topic.SourceConfigs.Known()
			source = append(source, TopicShape{Name: name, PartitionCount: len(topic.Partitions), ConfigsKnown: configsKnown})
			target = append(target, targetShape)
			if configsKnown {
				mirrorsWithConfigs = append(mirrorsWithConfigs, name)
			}
		case topic == nil && snapshot.Scope.CoversTopic(targetTopic) && o.pair.StoredTopic(targetTopic) == nil:
			target = append(target, targetShape)
		}
	}
	samePartitions := func(a, b TopicShape) bool { return a.PartitionCount == b.PartitionCount }
	settings.Topics = PresentFact(compareListed(source, target, samePartitions), snapshot.BeganAt)
	settings.TopicConfigs, err = o.compareOverrides(ctx, snapshot, mirrorsWithConfigs)
	return err
}

// compareOverrides compares the topic-level configs that the named mirrors need with those that they have.
func (o *Observer) compareOverrides(ctx context.Context, snapshot *Snapshot, names []string) (Fact[Comparison[Config]], error) {
	described, err := o.target.Describe(ctx, kmsg.ConfigResourceTypeTopic, names)
	var allWanted, allPresent []Config
	for _, name := range names {
		wanted, present := configsOf(snapshot.Topic(name), described[name])
		allWanted = append(allWanted, wanted...)
		allPresent = append(allPresent, present...)
		err = cmp.Or(err, described[name].Err)
	}
	return factOrFatal(ctx, compareListed(allWanted, allPresent, sameValue), err)
}

// configsOf returns the overrides, or topic-level configs, that a mirror needs in order to behave like its source, and
// those that it has. It omits the configs that are about one cluster, such as a list of throttled replicas.
func configsOf(topic *Topic, target cluster.Description) (wanted, present []Config) {
	source := topic.SourceConfigs.Value.Effective.WithImpliedDefaults() // adds the configs that an older Kafka lacks
	item := func(name, value string) Config {
		longer := KeepsLonger(name, target.Effective[name], source[name])
		return Config{Topic: topic.Name, MirrorSource: topic.MirrorSource, Name: name, Value: value, TargetKeepsLonger: longer}
	}
	for _, name := range slices.Sorted(maps.Keys(source)) {
		_, setOnSource := topic.SourceConfigs.Value.Overrides[name]
		if !cluster.IsClusterSpecific(name) && (setOnSource || needsOverride(target, name, source[name])) {
			wanted = append(wanted, item(name, source[name]))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(target.Overrides)) {
		if !cluster.IsClusterSpecific(name) {
			present = append(present, item(name, target.Overrides[name]))
		}
	}
	return wanted, present
}

// needsOverride reports whether a mirror needs an override for a config that the source leaves at its default. If the
// source keeps records for 30 days by default, and the target for 7, the mirror needs a retention.ms of 30 days.
func needsOverride(target cluster.Description, name, sourceDefault string) bool {
	targetValue, known := target.Effective[name]
	if !known {
		return false
	}
	if _, overridden := target.Overrides[name]; !overridden {
		return targetValue != sourceDefault // targetValue is the target's default
	}
	// The mirror has an override already, which hides the target's default. If that override says 30 days, it may be
	// needed, so it stays. If it says 10, it is unwanted and gets removed. The next comparison then sees the default of 7,
	// and asks for an override of 30.
	return targetValue == sourceDefault
}

// IsRetention reports whether a topic config or a topic default limits how much a topic keeps.
func IsRetention(name string) bool {
	return strings.HasPrefix(strings.TrimPrefix(name, "log."), "retention.")
}

// KeepsLonger reports whether the config name is a retention limit for which value keeps more records than other.
func KeepsLonger(name, value, other string) bool {
	limit, err := strconv.ParseInt(value, 10, 64)
	otherLimit, otherErr := strconv.ParseInt(other, 10, 64)
	if !IsRetention(name) || err != nil || otherErr != nil {
		return false
	}
	return otherLimit >= 0 && (limit < 0 || limit > otherLimit) // a negative limit is none
}
