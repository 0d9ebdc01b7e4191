package assess

import (
	"maps"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file assesses the copies when the source is lost, and the promote command has a snapshot of the target alone.
// Nothing can be compared, so the verdict says how recent the records and commits were according to the last run, and
// warns of whatever the operator may lose by the promotion. Nothing can be repaired either, so there are no errors.

func (a *assessor) assessTargetOnly() {
	for _, topic := range a.Snapshot.Topics {
		a.assessStoredTopic(topic, a.topicVerdicts[topic.Name])
	}
	a.warnOfMissedGroups()
	a.repeatStoredProblems()
}

func (a *assessor) assessStoredTopic(topic *observe.Topic, verdict *Topic) {
	if topic.Stored != nil {
		a.setStoredRecency(topic.Stored, verdict)
		a.checkStoredRecency(topic, verdict)
		// A promoted topic gets the source's retention. If that would delete copied records at once, checkRetention puts
		// higher limits in verdict.SafeRetention. The promote command sets those instead, so no warning is needed.
		a.checkRetention(topic, verdict)
		verdict.Problems = slices.DeleteFunc(verdict.Problems, func(p Problem) bool { return p.Kind == RetentionTooLow })
	}
	if !topic.Finished() && (verdict.RecordsAsOf.IsZero() || verdict.CommitsAsOf.IsZero()) {
		verdict.add(Unknown, Warning, "it is unknown how recent its records or commits are")
	}
	// Some messages advise deleting the topic and copying it again. If it may have records that the source lacks, they
	// must advise saving those first.
	verdict.adviseSavingOnlyCopy()
	for i := range verdict.Problems {
		verdict.Problems[i].Severity = Warning
	}
}

// setStoredRecency sets the times up to which the copy has all records and all commits, as the last run has stored them.
func (a *assessor) setStoredRecency(stored *state.Topic, verdict *Topic) {
	if stored.RecordsAsOfMs > 0 {
		verdict.RecordsAsOf = a.correctTime(time.UnixMilli(stored.RecordsAsOfMs).UTC())
	}
	if stored.CommitStatus.AsOfMs > 0 {
		verdict.CommitsAsOf = a.correctTime(time.UnixMilli(stored.CommitStatus.AsOfMs).UTC())
	}
}

// checkStoredRecency clears those times if the target may have lost records or commits since, or has wrong records.
func (a *assessor) checkStoredRecency(topic *observe.Topic, verdict *Topic) {
	for _, partition := range topic.Partitions {
		copied := partition.Stored()
		if copied == nil {
			continue
		}
		a.checkContents(partition.Name, copied, verdict) // adds the problems that runs have stored about its records
		if !topic.Finished() {
			a.checkRecordsKept(partition, copied, verdict)
			a.checkCommitsKept(partition, copied, verdict)
		}
	}
	if verdict.recordsDiffer { // one of those stored problems is that the records differ from the source's
		verdict.RecordsAsOf = time.Time{}
	}
}

// checkRecordsKept clears the topic's RecordsAsOf unless the target still has the records that the last run has copied.
func (a *assessor) checkRecordsKept(partition *observe.Partition, copied *state.Partition, verdict *Topic) {
	target := partition.TargetBounds
	switch {
	case !target.Known():
		verdict.RecordsAsOf = time.Time{}
		verdict.addProblem(a.readFailure(partition.Name.String(), "its offsets cannot be listed", target.Certainty))
	case target.Value.End < copied.ConfirmedEnd:
		verdict.RecordsAsOf = time.Time{}
		verdict.addFor(partition.Name, LostOnTarget, Warning, "the target has lost the copies of offsets %d to %d",
			target.Value.End, copied.ConfirmedEnd-1)
	}
	if copied.StopReason != "" {
		verdict.addFor(partition.Name, Stopped, Warning,
			"the last run reported: %s", observe.WithSaveAdvice(copied.StopReason))
	}
}

// checkCommitsKept clears the topic's CommitsAsOf unless the target still has the commits that the last run has copied.
// It skips the groups that have switched to the target, because they make their own commits there.
func (a *assessor) checkCommitsKept(partition *observe.Partition, copied *state.Partition, verdict *Topic) {
	for _, group := range a.Snapshot.Groups {
		lastCopied := copied.LastCopiedCommit(group.Name) // -1 if there is none
		if lastCopied < 0 || slices.Contains(partition.Topic.Stored.CommitStatus.SwitchedGroups, group.Name) {
			continue
		}
		if !group.Known() {
			verdict.CommitsAsOf = time.Time{}
			continue
		}
		i := slices.IndexFunc(group.Offsets, func(o observe.Offset) bool { return o.Partition == partition.Name })
		if i < 0 || group.Offsets[i].BelowLastCopied {
			verdict.CommitsAsOf = time.Time{}
			verdict.addFor(partition.Name, LostOnTarget, Warning,
				"the target no longer has the offset %d that was copied for the group %s", lastCopied, group.Name)
		}
	}
}

// warnOfMissedGroups warns of the target's groups that cannot be read. The promote command looks for commits beyond the end
// of a copy, and would miss theirs.
func (a *assessor) warnOfMissedGroups() {
	// A gateway may omit the groups without members from ListGroups, so their names are also read from the offsets topic.
	if err := a.Snapshot.GroupListing.Value.OffsetsTopicErr; err != nil {
		a.addNotice(Warning, GroupsSubject,
			"%s cannot be read on the target, so groups without members may be missed there: %v", observe.OffsetsTopic, err)
	}
	if !a.Snapshot.GroupListing.Known() {
		a.addNotice(Warning, GroupsSubject,
			"they cannot all be listed, so some may be beyond the end of a topic: %v", a.Snapshot.GroupListing.Err)
	}
	for _, group := range a.Snapshot.Groups {
		if !group.Known() {
			a.addNotice(Warning, group.Subject(), "it may be beyond the end of a topic: %v", group.Err)
		}
	}
}

// repeatStoredProblems warns of what the last run has left in the state: a lost tail that the operator has not accepted,
// ACLs that only the target has, and the run's problems. A source that has lost records may be a restored backup. So
// until the operator accepts the loss, a replica changes no ACLs, quotas or users, and neither removes nor lowers a commit.
func (a *assessor) repeatStoredProblems() {
	mirrorsLeft := slices.ContainsFunc(a.Snapshot.Topics, func(topic *observe.Topic) bool { return !topic.Finished() })
	if partition := a.Snapshot.State.Notes[state.LostTailNote]; partition != "" && mirrorsLeft {
		a.addNotice(Warning, partition, "since the source lost records here, "+
			"the replica has kept its ACLs, quotas and users, and has moved no commit back")
	}
	onlyOnTarget := a.Snapshot.State.SourceSummary.DeletedACLs
	a.warnOfExtraACLs(onlyOnTarget)
	for _, subject := range slices.Sorted(maps.Keys(a.Snapshot.State.Problems)) {
		problem := a.Snapshot.State.Problems[subject]
		if isReminder(subject, problem) { // no failure: the quotas are yet to be set, or the replica has ended
			continue
		}
		// A failure that the run was still retrying matters only while a mirror is left to promote.
		if !problem.Retrying || mirrorsLeft {
			a.addNotice(Warning, subject, "%s", describeRunProblem(problem))
		}
	}
}
