package observe

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file makes Items (compare.go) of topics, of the configs of mirrors, and of commits, so that package assess can
// treat their differences like those of any other setting. Runs and the status command call CompareTopics, and
// groups.go calls mirrorCommitsOf.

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
	return t != nil && t.Source.Present() && t.ActualMirrorSource.Present() && t.Stored != nil && !t.RecreatedOnSource() && !t.Promoted()
}

// CompareTopics sets to.Topics and to.TopicConfigs. It takes the source's topics and configs from the snapshot, and
// reads the mirrors' configs from the target.
func (o *Observer) CompareTopics(ctx context.Context, s *Snapshot, to *Settings) (err error) {
	var (
		source, target []TopicShape
		mirrors        []string
	)
	for _, name := range slices.Sorted(maps.Keys(s.TargetMetadata.Topics)) {
		own, t := s.TargetMetadata.Topics[name], s.Topic(name)
		// own is the target's topic. t is nil unless the source has or may have a selected topic of that name.
		//   - A mirror goes into both lists, so that the numbers of partitions are compared.
		//   - A selected topic that only the target has, and that no run has copied, goes only into the target's list.
		//   - Any other topic is left out, because package assess has other checks for it.
		onlyOnTarget := t == nil && s.Scope.CoversTopic(own) && o.pair.StoredTopic(own) == nil
		if t.IsLiveMirror() || onlyOnTarget {
			target = append(target, TopicShape{Name: name, PartitionCount: own.PartitionCount()})
		}
		if !t.IsLiveMirror() {
			continue
		}
		source = append(source, TopicShape{Name: name, PartitionCount: len(t.Partitions), ConfigsKnown: t.SourceConfigs.Known()})
		if t.SourceConfigs.Known() {
			mirrors = append(mirrors, name)
		}
	}
	samePartitions := func(a, b TopicShape) bool { return a.PartitionCount == b.PartitionCount }
	to.Topics = PresentFact(Compare(source, target, true, samePartitions), s.BeganAt) // true: the source has listed its topics
	described, err := o.target.Describe(ctx, kmsg.ConfigResourceTypeTopic, mirrors)
	var wanted, present []Config
	for _, name := range mirrors {
		from, own := configsOf(s.Topic(name), described[name])
		wanted = append(wanted, from...)
		present = append(present, own...)
		err = cmp.Or(err, described[name].Err)
	}
	to.TopicConfigs, err = factOf(ctx, Compare(wanted, present, true, sameValue), err)
	return err
}

// configsOf returns the overrides, or topic-level configs, that a mirror needs in order to behave like its source
// (wanted), and those that it has (present). A mirror needs the source's own overrides. It also needs one wherever the
// defaults differ: if the source keeps records for 30 days by default, and the target for 7, the mirror needs a
// retention.ms of 30 days.
func configsOf(t *Topic, target cluster.Description) (wanted, present []Config) {
	// An older Kafka lacks some configs, so add the values that it behaves by.
	source := t.SourceConfigs.Value.Effective.WithImpliedDefaults()
	item := func(name, value string) Config {
		return Config{Topic: t.Name, MirrorSource: t.MirrorSource, Name: name, Value: value, TargetKeepsLonger: KeepsLonger(name, target.Effective[name], source[name])}
	}
	for _, name := range slices.Sorted(maps.Keys(source)) {
		_, setOnSource := t.SourceConfigs.Value.Overrides[name]
		_, setOnTarget := target.Overrides[name]
		value, known := target.Effective[name]
		defaultDiffers := known && !setOnTarget && value != source[name]
		// An override on the mirror hides the target's default, so it is unknown whether the defaults differ. If the
		// override has the source's value, it may be needed, and so counts as wanted. One with another value is
		// removed, unless the source sets that config too. The next comparison then sees the default.
		alreadyPinned := known && setOnTarget && value == source[name]
		// A cluster-specific config, such as mirror.source or a list of throttled replicas, is about one cluster, and
		// is never copied.
		if !cluster.IsClusterSpecific(name) && (setOnSource || defaultDiffers || alreadyPinned) {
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

// Commit is a group's offset in a mirror's partition, as an Item.
type Commit struct {
	GroupPartition
	Offset int64 // the committed offset
	// CountsAsCopied is true if the group is not in use on the target, so that its offset there comes from a run.
	CountsAsCopied, OfShareGroup bool
}

// Key implements Item.
func (c Commit) Key() string { return c.Partition.String() + " " + c.Group }

// Content implements Item.
func (c Commit) Content() string { return strconv.FormatInt(c.Offset, 10) }

// String omits the partition, so that a group's differences in all partitions of a topic are reported only once.
func (c Commit) String() string {
	return fmt.Sprintf("the commit of the group %s for %s", c.Group, c.Partition.Topic)
}

// mirrorCommitsOf returns a group's commits for the mirrors. They count as copies unless the group is active on the target.
func mirrorCommitsOf(s *Snapshot, g *Group, offsets cluster.GroupOffsets) (all []Commit) {
	for _, o := range offsets.Sorted() {
		if o.At >= 0 && s.Topic(o.Topic).IsLiveMirror() {
			key := GroupPartition{Group: g.Name, Partition: cluster.Partition{Topic: o.Topic, Index: o.Partition}}
			all = append(all, Commit{GroupPartition: key, Offset: o.At, CountsAsCopied: !g.ActiveOnTarget(), OfShareGroup: g.Share != nil})
		}
	}
	return all
}
