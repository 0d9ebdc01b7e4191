package commits

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file finds the commits that are due. For mirrors, the gate holds each reading of the source's commits until the
// mirrors have the records that the source had at that time. The reading has then passed, and its commits may be copied.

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

// updateTargetAsOf notes that the target is as recent as the reading that has passed, wherever the two agree.
func (g *gate) updateTargetAsOf(group *observe.Group) {
	for i, current := range group.Offsets {
		passed, hasPassed := g.passedCommit(group, current)
		sameState := !current.MetadataIsState || current.Target.Metadata == passed.Metadata
		targetHasIt := hasPassed && current.Target.At == passed.At && sameState
		sourceHadNone := !hasPassed && g.passed.allGroupsKnown
		if targetHasIt || sourceHadNone {
			group.Offsets[i].TargetAsOf = g.passed.asOf
		}
	}
}

// passedCommit returns the commit that has passed for a group in the partition of current. If the source's commit is
// lower by now, as after a reset of the group or a recreated topic, it returns that one instead. A share group's
// window is the exception. A retry of a job moves it back too, and it may count on dead letters that are not copied yet.
func (g *gate) passedCommit(group *observe.Group, current observe.Offset) (commit kadm.Offset, hasPassed bool) {
	commit, hasPassed = g.passed.offsets[observe.GroupPartition{Group: group.Name, Partition: current.Partition}]
	hasWindow := group.Share != nil && current.Source.Metadata != ""
	if hasPassed && commit.At > current.Source.At && !hasWindow {
		return current.Source, true
	}
	return commit, hasPassed
}

// due returns the commits of a group that have passed, and that the target lacks. A topic that has been promoted, and so
// is open to producers, gets no more commits.
func (g *gate) due(snapshot *observe.Snapshot, group *observe.Group) (due []observe.Offset) {
	for _, current := range group.Offsets {
		passed, hasPassed := g.passedCommit(group, current)
		if !hasPassed || current.TopicPromoted {
			continue
		}
		// In a partition such as Kafka Connect's offsets topic, the records wait at the gate too, and are copied only
		// after the commit has passed. If commit 6 has passed but the mirror ends at 5, newestReached keeps the 6 for a
		// later sync. It returns instead the commit that it has kept earlier, if the mirror has reached that one.
		key := observe.GroupPartition{Group: group.Name, Partition: current.Partition}
		mirror := snapshot.Partition(current.Partition)
		reached, found := g.unreached.newestReached(key, mirror, datedCommit{source: passed, asOf: g.passed.asOf})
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
