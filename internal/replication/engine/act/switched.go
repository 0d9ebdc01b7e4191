package act

import (
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// switchedGroupsByTopic returns the groups whose consumers have switched to the target. Such a group makes its own
// commits there. No run may overwrite them, and it is no loss if they differ from the commits that were copied earlier.
func switchedGroupsByTopic(snapshot *observe.Snapshot) map[string][]string {
	switched := map[string][]string{}
	for _, group := range snapshot.Groups {
		if group.Known() && !group.ActiveOnTarget() {
			continue // it reads no topic on the target
		}
		for _, topic := range snapshot.Topics {
			if hasSwitched(group, topic) {
				switched[topic.Name] = append(switched[topic.Name], group.Name)
			}
		}
	}
	addGroupsGoneFromSource(switched, snapshot)
	return switched
}

// hasSwitched reports whether a group that may be active on the target reads a topic there. If the group could not be read
// in this review, the stored answer still holds.
func hasSwitched(group *observe.Group, topic *observe.Topic) bool {
	if group.Known() {
		return group.Reads(topic.Name)
	}
	return topic.Stored != nil && slices.Contains(topic.Stored.CommitStatus.SwitchedGroups, group.Name)
}

// addGroupsGoneFromSource adds the groups that the source has deleted since they switched. snapshot.Groups lacks them, so
// they are found by their commits. A group to which no run has copied a commit is the target's own, and has not switched.
func addGroupsGoneFromSource(switched map[string][]string, snapshot *observe.Snapshot) {
	for _, commit := range snapshot.CommitComparison.Value.Pairs {
		onlyOnTarget := commit.Source == nil
		if !onlyOnTarget {
			continue
		}
		// A commit counts as copied exactly if its group is not active on the target. Such a group has not switched.
		if commit.Target.CountsAsCopied {
			continue
		}
		group, topic := commit.Target.Group, commit.Target.Partition.Topic
		stored := snapshot.State.Partition(commit.Target.Partition)
		if stored != nil && !slices.Contains(switched[topic], group) && stored.HasCopiedCommit(group) {
			switched[topic] = append(switched[topic], group)
		}
	}
}
