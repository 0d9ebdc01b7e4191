package observe

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file builds each Group from the offsets that it has on both sides.

// setGroups sets snapshot.Groups to the source's groups. It returns those, and the groups that only the target has.
//
// For each group, r.epochOfCopiedCommit remembers the target's leader epochs from earlier calls, so that hasOwnOffset
// can tell whether the target has restarted since. setGroups rebuilds that map, to forget the groups that are gone.
func (r *groupRetriever) setGroups(ctx context.Context, snapshot *Snapshot, offsets groupOffsets) (all []*Group, _ error) {
	snapshot.Groups = nil
	previousEpochs := r.epochOfCopiedCommit
	r.epochOfCopiedCommit = map[string]leaderEpochs{}
	for _, name := range slices.Sorted(maps.Keys(offsets.target)) { // the target was asked for the source's groups too
		_, onSource := slices.BinarySearch(r.sourceGroups, name)
		if !onSource && len(offsets.target[name].OffsetResponses) == 0 {
			continue
		}
		r.epochOfCopiedCommit[name] = previousEpochs[name]
		if previousEpochs[name] == nil {
			r.epochOfCopiedCommit[name] = leaderEpochs{}
		}
		group, err := r.buildGroup(ctx, snapshot, name, offsets)
		if err != nil {
			return nil, err
		}
		if onSource {
			snapshot.Groups = append(snapshot.Groups, group)
		} else if cluster.IsShare(r.target.listedGroups[name]) {
			group.Share = &ShareGroup{} // only marks it as a share group
		}
		all = append(all, group)
	}
	linkBookmarks(all)
	return all, nil
}

// buildGroup returns the group, which is unknown if its offsets or configs cannot be read. It returns only a fatal error.
func (r *groupRetriever) buildGroup(ctx context.Context, snapshot *Snapshot, name string, offsets groupOffsets) (*Group, error) {
	readingBeganAt := r.unknownTimes.roundBeganAt
	group := &Group{
		Name: name, Certainty: Certainty{Presence: Present, Since: readingBeganAt},
		HasSourceMembers: r.source.hasMembers(name), HasTargetMembers: r.target.hasMembers(name),
	}
	source, target := offsets.source[name], offsets.target[name]
	err := cmp.Or(source.Err, target.Err)
	if err != nil {
		r.markUnknown(group, fmt.Errorf("its offsets cannot be read: %w", err))
		return group, nil
	}
	listed := r.source.listedGroups[name]
	if cluster.IsShare(listed) {
		group.Share, err = r.readShareGroup(ctx, name)
		if cluster.IsFatal(ctx, err) {
			return nil, err
		}
		if err != nil {
			r.markUnknown(group, fmt.Errorf("its configs cannot be read: %w", err))
			return group, nil
		}
		group.Share.HidesCommits = slices.ContainsFunc(source.AlsoCommitted, func(topic string) bool { return snapshot.Topic(topic) != nil })
	}
	for _, commit := range source.Sorted() {
		group.addOffset(snapshot, commit.Offset, target.OffsetResponses)
	}
	if group.Share != nil {
		group.decideOnWindows(snapshot, source.Share, target.Share)
		if err := r.countLettersLeftBehind(ctx, snapshot, group, offsets.source); err != nil {
			return nil, err
		}
	}
	if group.Share != nil && group.readsOnlyPromoted(snapshot) {
		group.Share.MissingConfigs = nil // no run copies its configs any more
	}
	group.HasOwnTargetOffset = r.hasOwnOffset(ctx, snapshot, name, target.OffsetResponses)
	group.IsStreamsApp = group.Share == nil && isStreams(snapshot, listed, group)
	group.Changelogs = changelogsOf(snapshot, r.source.listedGroups, name)
	return group, ctx.Err()
}

// readShareGroup reads the configs of a share group, and finds those that the target lacks.
func (r *groupRetriever) readShareGroup(ctx context.Context, name string) (*ShareGroup, error) {
	configsOn := func(side *lister) (cluster.Configs, error) {
		described, err := side.Describe(ctx, kmsg.ConfigResourceTypeGroupConfig, []string{name})
		return described[name].Overrides, cmp.Or(err, described[name].Err)
	}
	sourceConfigs, err := configsOn(r.source)
	share := &ShareGroup{FromEarliest: sourceConfigs["share.auto.offset.reset"] == "earliest"}
	if r.pair.Options.InGateway() { // a replica copies group configs with its other settings, and not with the offsets
		return share, err
	}
	share.MissingConfigs = sourceConfigs // until the target turns out to have them
	if len(sourceConfigs) == 0 {
		return share, err
	}
	targetConfigs, err := configsOn(r.target)
	for config := range targetConfigs { // even another value counts, because it may be deliberate
		delete(share.MissingConfigs, config)
	}
	return share, err
}

// addOffset pairs one of the group's offsets on the source with that on the target, and adds the pair to g.Offsets.
func (g *Group) addOffset(snapshot *Snapshot, source kadm.Offset, targetOffsets kadm.OffsetResponses) {
	topic := snapshot.Topic(source.Topic)
	if topic == nil { // it is not selected, or the source has deleted it
		if snapshot.SourceMetadata.MayHave(source.Topic) && !slices.Contains(g.UnselectedTopics, source.Topic) {
			g.UnselectedTopics = append(g.UnselectedTopics, source.Topic)
		}
		return
	}
	name := cluster.Partition{Topic: source.Topic, Index: source.Partition}
	partition := snapshot.Partition(name)
	var bounds Fact[cluster.Bounds]
	if partition != nil {
		bounds = partition.SourceBounds
	}
	if source.At < 0 { // only a share group reports a partition without an offset
		// On the source, the group will begin at the earliest record if FromEarliest is set, and it will do the same on
		// the target. With any other setting, a run cannot tell which of the existing records the group should get.
		hasRecords := bounds.Value.Start < bounds.Value.End
		if !g.Share.FromEarliest && hasRecords {
			g.Share.PartitionWithoutStart = name.String()
		}
		return
	}
	target, exists := targetOffsets.Lookup(source.Topic, source.Partition)
	if !exists {
		target.At = noOffset
	}
	stored := partition.Stored() // nil if partition is nil
	offset := offsetOnTarget(name, g.Name, target.Offset, stored)
	offset.Source = source
	offset.MetadataIsState = failedjobs.IsBookmarkGroup(g.Name)
	if !g.HasSourceMembers { // a group with members may have committed since the bounds were read
		offset.BeyondSourceEnd = bounds.Known() && source.At > bounds.Value.End
	}
	offset.TopicPromoted = topic.Promoted()
	if offset.TopicPromoted && topic.Source.Present() {
		// No run commits to a promoted topic, so a commit that none had seen by then never reaches the target.
		seenBeforePromotion := stored != nil && stored.KnewCommitAtPromotion(g.Name, source.At)
		offset.MissedByPromotion = !seenBeforePromotion
	}
	g.Offsets = append(g.Offsets, offset)
}

// offsetOnTarget returns an Offset with the fields that need no source. stored is nil if the partition has no copy.
func offsetOnTarget(name cluster.Partition, group string, target kadm.Offset, stored *state.Partition) Offset {
	offset := Offset{Partition: name, Source: kadm.Offset{At: noOffset}, Target: target, Translated: noOffset}
	if stored != nil {
		lastCopied := stored.LastCopiedCommit(group)
		offset.PartitionHasCopy = true
		offset.EverCopied = lastCopied >= 0
		offset.BelowLastCopied = target.At < lastCopied
	}
	return offset
}

// readsOnlyPromoted reports whether all topics that a share group reads are promoted. From then on, no run changes the
// group's configs on the target. A group without start offsets may read any topic, so then all topics must be promoted.
func (g *Group) readsOnlyPromoted(snapshot *Snapshot) bool {
	if len(g.Offsets) > 0 {
		return !slices.ContainsFunc(g.Offsets, func(o Offset) bool { return !o.TopicPromoted })
	}
	return len(snapshot.Topics) > 0 && !slices.ContainsFunc(snapshot.Topics, func(t *Topic) bool { return !t.Promoted() })
}
