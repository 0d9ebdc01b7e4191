package observe

import (
	"context"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file adds the groups to a snapshot. It fetches their offsets from both sides, builds a Group from those of each
// group, and translates the source's offsets into the target's.

// groupRetriever reads the groups of both sides, and remembers what the next reading needs.
type groupRetriever struct {
	pair           *pair.Pair
	source, target *lister
	unknownTimes   unknownTimes // since when each unknown group has been unknown
	// sourceGroups are the sorted names of the source's groups that have, or may have, offsets for a selected topic.
	// fetch sets them.
	sourceGroups []string
	// translations caches the target offsets of the last reading, because most commits stay the same until the next.
	translations map[sourceOffset]int64
	// epochOfCopiedCommit has, for each group and partition, the target's leader epoch at the last reading that found a
	// copied commit there. A later reading uses it to tell whether the target may have restarted and lost that commit.
	epochOfCopiedCommit map[string]leaderEpochs
}

// sourceOffset is the key of groupRetriever.translations: an offset in the source of one partition's copy.
type sourceOffset struct {
	partition *state.Partition
	offset    int64
}

// AddGroups adds the selected groups to a snapshot. Fetching their offsets can take long, so it happens inside the
// hook RunSlowRequests, with which a run keeps copying records meanwhile.
func (o *Observer) AddGroups(ctx context.Context, snapshot *Snapshot) error {
	var offsets groupOffsets
	err := o.RunSlowRequests(ctx, snapshot, func(ctx context.Context) (err error) {
		offsets, err = o.groups.fetch(ctx, snapshot)
		return err
	})
	if err != nil {
		return err
	}
	return o.groups.add(ctx, snapshot, offsets)
}

// MarkGroupUnknown marks a group of the last snapshot as unknown, for a reason that the caller has found.
func (o *Observer) MarkGroupUnknown(g *Group, reason error) { o.groups.markUnknown(g, reason) }

func (r *groupRetriever) markUnknown(g *Group, reason error) {
	g.Certainty = r.unknownTimes.unknown(g.Subject(), reason)
}

// add sets snapshot.Groups and snapshot.CommitComparison from the fetched offsets. A group that only the target has is
// not added to Groups, but its commits are compared.
func (r *groupRetriever) add(ctx context.Context, snapshot *Snapshot, offsets groupOffsets) error {
	// A run may have copied commits since the state was last read, and those would seem to come from consumers on the target.
	stateTopicExists := r.pair.StateLog != nil
	if stateTopicExists && len(offsets.target) > 0 {
		if err := r.pair.StateLog.Refresh(ctx); err != nil {
			return err
		}
	}
	offsets.resolveEarliest(snapshot)
	groupsOfBothSides, err := r.setGroups(ctx, snapshot, offsets)
	if err != nil {
		return err
	}
	snapshot.CommitComparison = compareMirrorCommits(snapshot, groupsOfBothSides, offsets)
	return r.translate(ctx, snapshot)
}

// compareMirrorCommits compares the groups' commits on both sides. It covers only mirrors, because no other copy has the
// same offsets as its source.
func compareMirrorCommits(snapshot *Snapshot, groups []*Group, offsets groupOffsets) Fact[Comparison[Commit]] {
	var source, target []Commit
	for _, group := range groups {
		if snapshot.SameOffsets && group.Known() {
			source = append(source, mirrorCommitsOf(snapshot, group, offsets.source[group.Name])...)
			target = append(target, mirrorCommitsOf(snapshot, group, offsets.target[group.Name])...)
		}
	}
	return Fact[Comparison[Commit]]{Certainty: snapshot.GroupListing.Certainty, Value: compareListed(source, target, Identical)}
}

// mirrorCommitsOf returns those of a group's offsets on one side that are for mirrors. If the group is not in use on the
// target, only a run can have made its commits there, so they count as copied.
func mirrorCommitsOf(snapshot *Snapshot, group *Group, offsets cluster.GroupOffsets) (all []Commit) {
	for _, offset := range offsets.Sorted() {
		if offset.At < 0 || !snapshot.Topic(offset.Topic).IsLiveMirror() {
			continue
		}
		partition := cluster.Partition{Topic: offset.Topic, Index: offset.Partition}
		all = append(all, Commit{
			GroupPartition: GroupPartition{Group: group.Name, Partition: partition}, Offset: offset.At,
			CountsAsCopied: !group.ActiveOnTarget(), OfShareGroup: group.Share != nil,
		})
	}
	return all
}

// translate sets Translated in the groups' offsets to the target offset that corresponds to the source's commit. It skips
// a commit if the partition has not been copied that far.
func (r *groupRetriever) translate(ctx context.Context, snapshot *Snapshot) error {
	nextCache := map[sourceOffset]int64{}
	for _, group := range snapshot.Groups {
		for i := range group.Offsets {
			offset := &group.Offsets[i]
			stored := snapshot.Partition(offset.Partition).Stored()
			if stored == nil {
				continue
			}
			key := sourceOffset{stored, offset.Source.At}
			translated, found := r.translations[key]
			// The cache is not used for a mirror, whose position moves back if the target loses records.
			if !found || snapshot.SameOffsets {
				var err error
				translated, found, err = r.pair.StateLog.Translate(ctx, offset.Partition, offset.Source.At)
				if err != nil {
					return err
				}
			}
			if !found {
				continue
			}
			offset.Translated = translated
			// If the copy ends at 100, a commit after its last record translates to 100. That result is not cached, because
			// it changes if the target stores the next record at 101.
			if translated < stored.TargetEnd {
				nextCache[key] = translated
			}
		}
	}
	r.translations = nextCache
	return nil
}
