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

// withoutSource makes the checks for a snapshot of the target alone. Without a source, nothing can be waited for or
// repaired, so every finding is a warning.
func (a *assessor) withoutSource() {
	mirrorsLeft := false
	for _, t := range a.Topics {
		v := a.topics[t.Name]
		if !t.Finished() {
			mirrorsLeft = true
		}
		if t.State != nil {
			a.lastKnown(t, v)
		}
		// lastKnown leaves a time zero if it cannot vouch for it. The third argument of add is the problem's subject,
		// which is the whole topic here.
		if !t.Finished() && (v.Complete.IsZero() || v.Commits.IsZero()) {
			v.add(Unknown, Warning, v, "it is unknown how recent its records or commits are")
		}
		v.protectOnlyCopy() // advises saving the copy before deleting it, if the source has lost records
		for i := range v.Problems {
			v.Problems[i].Severity = Warning
		}
	}
	// The groups are checked so that promote can find commits beyond the end of a copy. Warn of those that may be
	// missed. A gateway may omit groups without members from ListGroups, so the list of the target's groups (a.Listing)
	// is also read from the offsets topic. Unscanned is the error of that read.
	if err := a.Listing.Value.Unscanned; err != nil {
		a.notice(Warning, GroupsSubject, "%s cannot be read on the target, so groups without members may be missed there: %v", observe.OffsetsTopic, err)
	}
	if !a.Listing.Known() {
		a.notice(Warning, GroupsSubject, "they cannot all be listed, so some may be beyond the end of a topic: %v", a.Listing.Reason)
	}
	for _, g := range a.Groups {
		if !g.Known() {
			a.notice(Warning, g.Subject(), "it may be beyond the end of a topic: %v", g.Reason)
		}
	}
	// The note LostTail names a partition whose tail the source has lost. It is removed when an operator accepts the
	// loss.
	if name := a.State.Notes[state.LostTail]; name != "" && mirrorsLeft {
		a.notice(Warning, name, "since the source lost records here, the replica has kept its ACLs, quotas and users, and has moved no commit back")
	}
	// Warn of each ACL that the last run has found on the target, but not on the source.
	a.extraACLs(a.State.Source.DeletedACLs)
	for _, subject := range slices.Sorted(maps.Keys(a.State.Problems)) {
		p := a.State.Problems[subject]
		// Repeat the problems that the last run has stored. There are three cases:
		//   - A problem that is not Temporary is always shown.
		//   - A Temporary one, which that run was still retrying, is shown only while a mirror is left to promote.
		//   - Two markers are stored as Temporary problems too, and are never shown here: "finish has yet to set the
		//     quotas" (QuotaSubject) and "the replica was promoted" (EndSubject).
		isMarker := subject == QuotaSubject || subject == state.EndSubject
		if !p.Temporary || (mirrorsLeft && !isMarker) {
			a.notice(Warning, subject, "%s", reported(p))
		}
	}
}

// lastKnown sets v.Complete and v.Commits, the times up to which the copy has all records and all commits. It takes
// them from what the last run has stored, but leaves a time zero if the target may have lost records or commits since.
func (a *assessor) lastKnown(t *observe.Topic, v *Topic) {
	recordsAsOf, commitsAsOf := t.State.Complete, t.State.Groups.Time // 0 if no run has stored one
	if recordsAsOf > 0 {
		v.Complete = time.UnixMilli(recordsAsOf).UTC()
	}
	if commitsAsOf > 0 {
		v.Commits = time.UnixMilli(commitsAsOf).UTC()
	}
	for _, p := range t.Partitions {
		copied := p.Copy()
		if copied == nil {
			continue
		}
		a.checkContents(p.Name, copied, v) // adds the problems that runs have stored about its records
		if !t.Finished() {
			a.checkRecordsKept(p, copied, v)
			a.checkCommitsKept(p, copied, v)
		}
	}
	if v.mismatch { // a run has found records that differ from the source's
		v.Complete = time.Time{}
	}
	// checkRetention is called only because it sets v.Limits, which are retention limits high enough to keep all
	// records. The promote command applies them, so the problems about retention are dropped.
	a.checkRetention(t, v)
	v.Problems = slices.DeleteFunc(v.Problems, func(p Problem) bool { return p.Kind == Retention })
}

// checkRecordsKept clears the topic's Complete unless the target still has the records that the last run has copied.
func (a *assessor) checkRecordsKept(p *observe.Partition, copied *state.Partition, v *Topic) {
	switch {
	case !p.Target.Known():
		v.Complete = time.Time{}
		v.addProblem(a.unknown(p.Name.String(), "its offsets cannot be listed", p.Target.Certainty))
	case p.Target.Value.End < copied.Reached: // Reached is where the copy ended at the time v.Complete
		v.Complete = time.Time{}
		v.add(Lost, Warning, p.Name, "the target has lost the copies of offsets %d to %d", p.Target.Value.End, copied.Reached-1)
	}
	// Stopped is why a run has given up on the partition. If that text advises deleting the copy, Cautious adds the
	// advice to save it first.
	if copied.Stopped != "" {
		v.add(Stopped, Warning, p.Name, "the last run reported: %s", observe.Cautious(copied.Stopped))
	}
}

// checkCommitsKept clears the topic's Commits unless the target still has the commits that the last run has copied.
func (a *assessor) checkCommitsKept(p *observe.Partition, copied *state.Partition, v *Topic) {
	for _, g := range a.Groups {
		given, _ := copied.Given(g.Name) // the last offset that a run has committed for the group, or -1
		// LeftAlone are the groups whose commits the run did not copy, because they were in use on the target.
		if given < 0 || slices.Contains(p.Topic.State.Groups.LeftAlone, g.Name) {
			continue
		}
		if !g.Known() {
			v.Commits = time.Time{}
			continue
		}
		i := slices.IndexFunc(g.Offsets, func(o observe.Offset) bool { return o.Partition == p.Name })
		if i < 0 || g.Offsets[i].Regressed { // the target has no offset, or one below given
			v.Commits = time.Time{}
			v.add(Lost, Warning, p.Name, "the target no longer has the offset %d that was copied for the group %s", given, g.Name)
		}
	}
}
