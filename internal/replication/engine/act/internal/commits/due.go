package commits

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file finds the commits that are due. For mirrors, the gate holds each reading of the source's commits until the
// mirrors have the records that the source had at that time. It then releases the reading, whose commits may be copied.

// dueCommits returns the commits to make now. Those for translated copies bypass the gate.
func (c *Copier) dueCommits(
	ctx context.Context, snapshot *observe.Snapshot, groups []*observe.Group, jobs []*copier.Job,
) (commitsByGroup, error) {
	copiesAreMirrors := snapshot.SameOffsets
	if !copiesAreMirrors {
		return c.translator.due(ctx, groups)
	}
	if err := c.gate.admit(ctx, c.observer, snapshot, jobs); err != nil {
		return nil, err
	}
	due := commitsByGroup{}
	for _, group := range groups {
		c.gate.updateTargetAsOf(group)
		due[group] = c.gate.due(snapshot, group)
	}
	return due, nil
}

// updateTargetAsOf notes that the target is as recent as the released reading, wherever the two agree.
func (g *gate) updateTargetAsOf(group *observe.Group) {
	for i, current := range group.Offsets {
		released, isReleased := g.releasedCommit(group, current)
		sameState := !current.MetadataIsState || current.Target.Metadata == released.Metadata
		targetHasIt := isReleased && current.Target.At == released.At && sameState
		sourceHadNone := !isReleased && g.released.allGroupsKnown
		if targetHasIt || sourceHadNone {
			group.Offsets[i].TargetAsOf = g.released.asOf
		}
	}
}

// releasedCommit returns the released commit of a group in the partition of current. If the source's commit is
// lower by now, as after a reset of the group or a recreated topic, it returns that one instead. A share group's
// window is the exception. A retry of a job moves it back too, and it may count on dead letters that are not copied yet.
func (g *gate) releasedCommit(group *observe.Group, current observe.Offset) (commit kadm.Offset, isReleased bool) {
	commit, isReleased = g.released.offsets[observe.GroupPartition{Group: group.Name, Partition: current.Partition}]
	hasWindow := group.Share != nil && current.Source.Metadata != ""
	if isReleased && commit.At > current.Source.At && !hasWindow {
		return current.Source, true
	}
	return commit, isReleased
}

// due returns the released commits of a group that the target lacks. A topic that has been promoted, and so
// is open to producers, gets no more commits.
func (g *gate) due(snapshot *observe.Snapshot, group *observe.Group) (due []observe.Offset) {
	for _, current := range group.Offsets {
		released, isReleased := g.releasedCommit(group, current)
		if !isReleased || current.TopicPromoted {
			continue
		}
		// In a partition such as Kafka Connect's offsets topic, the records wait at the gate too, and are copied only
		// after the commit is released. If commit 6 is released but the mirror ends at 5, newestReached keeps the 6 for a
		// later sync. It returns instead the commit that it has kept earlier, if the mirror has reached that one.
		key := observe.GroupPartition{Group: group.Name, Partition: current.Partition}
		mirror := snapshot.Partition(current.Partition)
		reached, found := g.unreached.newestReached(key, mirror, datedCommit{source: released, asOf: g.released.asOf})
		if !found {
			continue
		}
		targetOffset := reached.source.At // a mirror keeps the source's offsets
		commit := reached.toCommit(current, targetOffset)
		if !commit.NeedsNoCommit() {
			due = append(due, commit)
		}
	}
	return due
}
