package assess

import (
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file finds the differences between the commits of both sides that are more than ordinary lag. A commit on the
// target counts as copied if its group is not in use there, so that only a run can have made it.

// checkCommits adds a problem for each difference between the commits of both sides that is more than ordinary lag. It also
// finds the copied commits that the source has deleted. Until a replica has removed those, their groups cannot switch, and
// their topics cannot be promoted.
func (a *assessor) checkCommits() {
	// Only a replica removes commits, or the finish command that takes over from one. A command that does not copy looks
	// in the state to see whether the last run was a replica.
	lastRunWasReplica := a.inCommand() && a.Snapshot.State.Claim.ByGateway()
	removalsAreCopied := a.run.RemovesCommits || lastRunWasReplica
	_, differences := ReconcileCommits(a.Snapshot, removalsAreCopied)
	a.generalProblems = append(a.generalProblems, differences...)
	a.commitsToRemove = map[string]observe.Commit{}
	for _, commit := range a.Snapshot.CommitComparison.Value.Pairs {
		deletedOnSource := commit.Source == nil && commit.Target.CountsAsCopied
		if removalsAreCopied && deletedOnSource {
			// The checks of the topic and of the group each look it up under their own subject. One example is enough.
			topicSubject, groupSubject := commit.Target.Partition.Topic, observe.GroupSubjectPrefix+commit.Target.Group
			a.commitsToRemove[topicSubject] = *commit.Target
			a.commitsToRemove[groupSubject] = *commit.Target
		}
	}
	// For a run, this is ordinary lag. It is an error only for an operator who asks whether clients can switch now.
	if len(a.commitsToRemove) > 0 && a.ApprovesSwitch {
		a.addNotice(Error, GroupsSubject, "the replica has yet to delete commits that the source has deleted")
	}
}

// ReconcileCommits returns the copied commits that the source has deleted since, and that a run has to remove from the
// target. There are none unless a replica does the copying, or did until the finish command took over. It also returns the
// differences between the commits of both sides, except those that already show as a group's lag.
func ReconcileCommits(snapshot *observe.Snapshot, copiedByReplica bool) (removals []commitPair, differences []Problem) {
	if !snapshot.CommitComparison.Present() {
		return nil, nil
	}
	var items []candidate[observe.Commit]
	for _, commit := range snapshot.CommitComparison.Value.Pairs {
		if commit.Equal || isExpected(commit, snapshot.State, copiedByReplica) {
			continue
		}
		item := candidate[observe.Commit]{ItemPair: commit, ownedByRule: commit.Target.CountsAsCopied}
		// Only a replica may remove a commit. Any run may move one back, once the operator has accepted the lost tail.
		if commit.Source == nil && !copiedByReplica {
			item.whyKeepTarget = onlyAddsMessage
		}
		items = append(items, item)
	}
	r := &reconciler{SettingRules: SettingRules{State: snapshot.State}}
	rules := itemRules{
		subject: GroupsSubject, runMayChange: true, waitsAfterLostTail: true,
		sourceListed: snapshot.CommitComparison.Value.SourceListed,
	}
	removals = reconcileItems(r, rules, items)
	return removals, r.Differences
}

// isExpected reports whether a difference between two commits needs neither a report nor a removal. That is so for
// every commit that the target lacks.
func isExpected(commit commitPair, stored *state.State, copiedByReplica bool) bool {
	if commit.Source == nil {
		// Without a replica, groups switch one by one, so it is normal that some make their own commits on the target.
		return !copiedByReplica && !commit.Target.CountsAsCopied
	}
	return !waitsToMoveBack(commit, stored) // the run copies any other commit in another step
}

// waitsToMoveBack reports whether the source's commit is below the copied one after a lost tail. A run then moves no group
// back until the operator accepts the loss.
func waitsToMoveBack(commit commitPair, stored *state.State) bool {
	movesBack := commit.Target != nil && commit.Target.CountsAsCopied && commit.Source.Offset < commit.Target.Offset
	return movesBack && stored.HasLostTail()
}
