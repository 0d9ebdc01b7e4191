package assess

import (
	"maps"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file assesses the copies when the source is lost. Assess comes here for a snapshot of the target alone, which
// the promote command takes. Nothing can be compared, so the verdict says how recent the records and commits were
// according to the last run, and warns of whatever the operator may lose by the promotion.

// assessTargetOnly makes the checks for a snapshot of the target alone. Without a source, nothing can be waited for or
// repaired, so every finding is a warning.
func (a *assessor) assessTargetOnly() {
	mirrorsLeft := false
	for _, t := range a.Topics {
		v := a.topicVerdicts[t.Name]
		if !t.Finished() {
			mirrorsLeft = true
		}
		if t.Stored != nil {
			a.setStoredRecency(t, v)
		}
		// setStoredRecency leaves a time zero if it cannot vouch for it. The third argument of add is the problem's
		// subject, which is the whole topic here.
		if !t.Finished() && (v.RecordsAsOf.IsZero() || v.CommitsAsOf.IsZero()) {
			v.add(Unknown, Warning, v, "it is unknown how recent its records or commits are")
		}
		v.adviseSavingOnlyCopy()
		for i := range v.Problems {
			v.Problems[i].Severity = Warning
		}
	}
	// The groups are checked so that promote can find commits beyond the end of a copy. Warn of those that may be
	// missed. A gateway may omit groups without members from ListGroups, so the list of the target's groups is also
	// read from the offsets topic.
	if err := a.GroupListing.Value.OffsetsTopicErr; err != nil {
		a.addNotice(Warning, GroupsSubject, "%s cannot be read on the target, so groups without members may be missed there: %v", observe.OffsetsTopic, err)
	}
	if !a.GroupListing.Known() {
		a.addNotice(Warning, GroupsSubject, "they cannot all be listed, so some may be beyond the end of a topic: %v", a.GroupListing.Err)
	}
	for _, g := range a.Groups {
		if !g.Known() {
			a.addNotice(Warning, g.Subject(), "it may be beyond the end of a topic: %v", g.Err)
		}
	}
	// This note names a partition whose tail the source has lost. It is removed when an operator accepts the loss.
	if name := a.State.Notes[state.LostTailNote]; name != "" && mirrorsLeft {
		a.addNotice(Warning, name, "since the source lost records here, the replica has kept its ACLs, quotas and users, and has moved no commit back")
	}
	// Warn of each ACL that the last run has found on the target, but not on the source.
	a.warnOfExtraACLs(a.State.SourceSummary.DeletedACLs)
	for _, subject := range slices.Sorted(maps.Keys(a.State.Problems)) {
		p := a.State.Problems[subject]
		// Repeat the problems that the last run has stored. There are three cases:
		//   - A problem that is final is always shown.
		//   - One that the run was still retrying is shown only while a mirror is left to promote.
		//   - Two markers are stored as Retrying problems too, and are never shown here: "finish has yet to set the
		//     quotas" (QuotaSubject) and "the replica was promoted" (ReplicaEndedSubject).
		isMarker := subject == QuotaSubject || subject == state.ReplicaEndedSubject
		if !p.Retrying || (mirrorsLeft && !isMarker) {
			a.addNotice(Warning, subject, "%s", storedMessage(p))
		}
	}
}

// setStoredRecency sets v.RecordsAsOf and v.CommitsAsOf, the times up to which the copy has all records and all
// commits. It takes them from what the last run has stored, but leaves a time zero if the target may have lost records
// or commits since.
func (a *assessor) setStoredRecency(t *observe.Topic, v *Topic) {
	recordsAsOf, commitsAsOf := t.Stored.RecordsAsOfMs, t.Stored.CommitStatus.AsOfMs // 0 if no run has stored one
	if recordsAsOf > 0 {
		v.RecordsAsOf = time.UnixMilli(recordsAsOf).UTC()
	}
	if commitsAsOf > 0 {
		v.CommitsAsOf = time.UnixMilli(commitsAsOf).UTC()
	}
	for _, p := range t.Partitions {
		copied := p.Stored()
		if copied == nil {
			continue
		}
		a.checkContents(p.Name, copied, v) // adds the problems that runs have stored about its records
		if !t.Finished() {
			a.checkRecordsKept(p, copied, v)
			a.checkCommitsKept(p, copied, v)
		}
	}
	if v.recordsDiffer {
		v.RecordsAsOf = time.Time{}
	}
	// checkRetention is called only because it sets v.SafeRetention. The promote command applies that, so the problems
	// about retention are dropped.
	a.checkRetention(t, v)
	v.Problems = slices.DeleteFunc(v.Problems, func(p Problem) bool { return p.Kind == RetentionTooLow })
}

// checkRecordsKept clears the topic's RecordsAsOf unless the target still has the records that the last run has copied.
func (a *assessor) checkRecordsKept(p *observe.Partition, copied *state.Partition, v *Topic) {
	switch {
	case !p.TargetBounds.Known():
		v.RecordsAsOf = time.Time{}
		v.addProblem(a.unknownProblem(p.Name.String(), "its offsets cannot be listed", p.TargetBounds.Certainty))
	case p.TargetBounds.Value.End < copied.ConfirmedEnd:
		v.RecordsAsOf = time.Time{}
		v.add(LostOnTarget, Warning, p.Name, "the target has lost the copies of offsets %d to %d", p.TargetBounds.Value.End, copied.ConfirmedEnd-1)
	}
	if copied.StopReason != "" {
		v.add(Stopped, Warning, p.Name, "the last run reported: %s", observe.WithSaveAdvice(copied.StopReason))
	}
}

// checkCommitsKept clears the topic's CommitsAsOf unless the target still has the commits that the last run has copied.
func (a *assessor) checkCommitsKept(p *observe.Partition, copied *state.Partition, v *Topic) {
	for _, g := range a.Groups {
		given := copied.LastCopiedCommit(g.Name)
		if given < 0 || slices.Contains(p.Topic.Stored.CommitStatus.SwitchedGroups, g.Name) {
			continue
		}
		if !g.Known() {
			v.CommitsAsOf = time.Time{}
			continue
		}
		i := slices.IndexFunc(g.Offsets, func(o observe.Offset) bool { return o.Partition == p.Name })
		if i < 0 || g.Offsets[i].BelowLastCopied {
			v.CommitsAsOf = time.Time{}
			v.add(LostOnTarget, Warning, p.Name, "the target no longer has the offset %d that was copied for the group %s", given, g.Name)
		}
	}
}
