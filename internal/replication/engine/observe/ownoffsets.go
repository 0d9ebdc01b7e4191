package observe

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file finds out who has committed a group's offsets on the target. If it was not a run, the group is in use
// there, and runs must stop copying its commits.
//
// Usually the state has the very offset that a run has committed. But it keeps only the latest ones. Say that a run
// commits 10 and then 20, and the target now has 10. Either a power failure has lost the 20, or an operator has reset
// the group. The commits look the same, but a restart changes the partition's leader epoch. So the 10 counts as the
// run's, unless the partition is still in the epoch in which the 20 was seen.

// leaderEpochs has a leader epoch of the target for each partition that a group reads. It is the epoch in which the
// group's offset was last seen to be one that a run has committed.
type leaderEpochs map[cluster.Partition]int32

// hasOwnOffset reports whether a group has an offset for a selected topic on the target that no run has committed.
func (r *groupRetriever) hasOwnOffset(ctx context.Context, snapshot *Snapshot, group string, offsets kadm.OffsetResponses) bool {
	for _, partitions := range offsets {
		for _, commit := range partitions {
			if commit.At >= 0 && snapshot.Topic(commit.Topic) != nil && !r.committedByRun(ctx, snapshot, group, commit.Offset) {
				return true
			}
		}
	}
	return false
}

// committedByRun reports whether a run has set a group's offset on the target. If the state has that very offset, it
// remembers the partition's leader epoch.
func (r *groupRetriever) committedByRun(ctx context.Context, snapshot *Snapshot, group string, commit kadm.Offset) bool {
	name := cluster.Partition{Topic: commit.Topic, Index: commit.Partition}
	topic := snapshot.Topic(commit.Topic)
	// Partition.Stored would return nil if the source has recreated the topic. A run's commits must still be
	// recognized then, or the group's other topics would stop getting commits too.
	if topic.Stored == nil || topic.Stored.Partitions[commit.Partition] == nil {
		return false
	}
	stored := topic.Stored.Partitions[commit.Partition]
	if stored.IsCopiedCommit(group, commit.At) {
		if p := snapshot.Partition(name); p != nil && p.TargetBounds.Present() {
			r.epochOfCopiedCommit[group][name] = p.TargetBounds.Value.LeaderEpoch
		}
		return true
	}
	// An older offset counts as a run's only in an unpromoted mirror, and only if the group is not known to be in use.
	if !snapshot.SameOffsets || topic.Promoted() || slices.Contains(topic.Stored.CommitStatus.SwitchedGroups, group) {
		return false
	}
	_, highest := stored.CopiedCommits(group)
	byConsumer := commit.LeaderEpoch >= 0 // neither a run nor a reset puts an epoch into its commit
	return !byConsumer && commit.At <= highest && r.targetMayHaveRestarted(ctx, group, name)
}

// targetMayHaveRestarted reports whether a partition's leader epoch may have changed since a run's commit for the group
// was last seen there. It reads the epoch again, because the snapshot's may date from before a restart.
func (r *groupRetriever) targetMayHaveRestarted(ctx context.Context, group string, name cluster.Partition) bool {
	epoch, seen := r.epochOfCopiedCommit[group][name]
	if !seen {
		return true
	}
	bounds, _ := r.target.Bounds(ctx, []cluster.Partition{name})
	current, known := bounds[name]
	return !known || current.LeaderEpoch != epoch
}
