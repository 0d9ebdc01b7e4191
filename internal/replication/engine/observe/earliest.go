package observe

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file handles groups that were reset to the start of a partition by a commit of -2, cluster.Earliest.

// resolveEarliest removes the -2 from the commits of both sides, because a run can only translate and compare real offsets.
//
// On the source, it becomes the offset that it stands for, which a run then copies. If it were left out, the group would
// have no commit on the target, and could begin at the log end there.
//
// On the target, it is dropped. The group then counts as having no commit in that partition, so a run may copy one.
func (o groupOffsets) resolveEarliest(snapshot *Snapshot) {
	isEarliest := func(commit kadm.OffsetResponse) bool { return commit.At == cluster.Earliest }
	for _, offsets := range o.target {
		offsets.DeleteFunc(isEarliest)
	}
	for group, offsets := range o.source {
		offsets.Each(func(commit kadm.OffsetResponse) {
			if !isEarliest(commit) || snapshot.Topic(commit.Topic) == nil { // no run copies the commits for a topic that is not selected
				return
			}
			start, err := earliestOffset(snapshot, group, cluster.Partition{Topic: commit.Topic, Index: commit.Partition})
			offsets.Err = cmp.Or(offsets.Err, err)
			commit.At, commit.LeaderEpoch = start, -1
			offsets.OffsetResponses[commit.Topic][commit.Partition] = commit
		})
		o.source[group] = offsets
	}
}

// earliestOffset returns the offset of the source for which a group's commit of cluster.Earliest stands.
func earliestOffset(snapshot *Snapshot, group string, name cluster.Partition) (int64, error) {
	partition := snapshot.Partition(name)
	if partition == nil || !partition.SourceBounds.Known() {
		return noOffset, fmt.Errorf("it is reset to the start of %s, which is unknown: %w", name, cluster.ErrAgain)
	}
	start := partition.SourceBounds.Value.Start
	// Say that a run has copied the -2 as 100, the topic is promoted, and retention then moves the source's log start to
	// 150. The group has done nothing, but 150 would look like a new commit that the target lacks. So the result stays 100.
	if stored := partition.Stored(); stored != nil && partition.Topic.Promoted() && stored.HasCopiedCommit(group) {
		return min(start, stored.LastCopiedCommit(group)), nil
	}
	return start, nil
}
