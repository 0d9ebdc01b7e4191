package act

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file writes the results of a review to the state topic. The commands status and promote run in other processes,
// often after the source has become unreachable. They learn from these entries what they cannot observe themselves:
// which errors the run had, and how recent the copy was. Run.Review calls store at the end of each review.

// recorder stores the results of a run's reviews.
type recorder struct{ *setup }

// store appends the parts of the verdict that differ from the state, or whose stored times are out of date. allCompared
// is true if this review has compared all settings of the two sides.
func (r recorder) store(ctx context.Context, s *observe.Snapshot, v *assess.Verdict, allCompared bool) error {
	entries := r.problemEntries(s, v)
	switched := switchedGroups(s)
	for i, t := range s.Topics {
		if s.SameOffsets && isLiveCopy(t) {
			entries = append(entries, r.recordEntries(t, &v.Topics[i])...)
			entries = append(entries, r.commitEntries(t, v.CommitsAsOf, switched[t.Name])...)
		}
	}
	// This note lets status and promote show what the operator has excluded from the copy. It describes the continuous
	// copy, so finish does not replace it.
	if s.SameOffsets && !r.Finishing {
		entries = append(entries, s.State.EntriesToSetNote("", state.ExclusionsNote, strings.Join(v.Exclusions, "\n"))...)
	}
	// The note of a lost tail holds back changes that may come from a restored backup of the source. It can be removed once
	// the operator has deleted the affected copies, and no change is waiting. Each such copy and each waiting change is
	// reported as an error. So both hold if a review has read all settings and groups, and has found no error.
	nothingWaits := allCompared && s.AllGroupsKnown() && !assess.HasErrors(v.Findings)
	if r.Following && nothingWaits {
		entries = append(entries, s.State.EntriesToSetNote("", state.LostTailNote, "")...)
	}
	return r.pair.StateLog.Append(ctx, entries...)
}

// storeEvery keeps the state topic small. A time is stored again only after it has advanced by this many of the run's
// intervals.
const storeEvery = 2

// recordEntries returns the entries that store how recent the records of a mirror are. For example, they say that the
// mirror has all that its source held at 10:00, and that partition 0 ended at offset 500 then.
func (r recorder) recordEntries(t *observe.Topic, v *assess.Topic) (entries []state.Entry) {
	storedComplete := time.UnixMilli(t.Stored.RecordsAsOfMs)
	advanced := v.RecordsAsOf.Sub(storedComplete)
	if advanced < storeEvery*r.Interval {
		return nil
	}
	for index, end := range v.SourceEnds {
		p := t.Partitions[index]
		if p.Stored() != nil && p.Stored().ConfirmedEnd != end {
			entries = append(entries, &state.ConfirmedEnd{Partition: p.Name, End: end})
		}
	}
	return append(entries, &state.RecordsAsOf{Topic: t.Name, UnixMs: v.RecordsAsOf.UnixMilli()})
}

// commitEntries returns the entry that stores how recent the commits of a mirror are, and which of its groups have
// switched. The target has the commits that the source had at the time asOf.
func (r recorder) commitEntries(t *observe.Topic, asOf time.Time, leftAlone []string) []state.Entry {
	stored := t.Stored.CommitStatus
	current := state.CommitStatus{Topic: t.Name, AsOfMs: max(stored.AsOfMs, asOf.UnixMilli()), SwitchedGroups: leftAlone}
	advancedMs := current.AsOfMs - stored.AsOfMs
	if advancedMs < storeEvery*r.Interval.Milliseconds() && slices.Equal(current.SwitchedGroups, stored.SwitchedGroups) {
		return nil
	}
	return []state.Entry{&current}
}

// switchedGroups returns, for each topic, the groups that have switched to the target. Their commits there are newer
// than the source's, so every run must leave them alone.
func switchedGroups(s *observe.Snapshot) map[string][]string {
	groups := map[string][]string{}
	for _, g := range s.Groups {
		if g.Known() && !g.ActiveOnTarget() {
			continue
		}
		for _, t := range s.Topics {
			if hasSwitched(g, t) {
				groups[t.Name] = append(groups[t.Name], g.Name)
			}
		}
	}
	addDeletedGroups(s, groups)
	return groups
}

// addDeletedGroups adds the groups that have switched to the target, and that the source has since deleted. s.Groups
// lacks them, because it has only the source's groups. Their commits on the target differ from the copied ones, so
// promote would report those as lost unless the groups are listed as switched.
func addDeletedGroups(s *observe.Snapshot, groups map[string][]string) {
	for _, c := range s.CommitComparison.Value.Pairs {
		// Look for a commit that only the target has, and whose group is in use there.
		if c.Source != nil || c.Target.CountsAsCopied {
			continue
		}
		group, topic := c.Target.Group, c.Target.Partition.Topic
		copied := s.State.Partition(c.Target.Partition)
		if copied == nil || slices.Contains(groups[topic], group) {
			continue
		}
		if copied.HasCopiedCommit(group) {
			groups[topic] = append(groups[topic], group)
		}
	}
}

// hasSwitched reports whether g, which is active or unknown, reads the topic t on the target. If the group could not be
// read in this review, the answer that the state has from an earlier review still holds.
func hasSwitched(g *observe.Group, t *observe.Topic) bool {
	if g.Known() {
		return g.Reads(t.Name)
	}
	return t.Stored != nil && slices.Contains(t.Stored.CommitStatus.SwitchedGroups, g.Name)
}

// problemEntries returns the entries that make the stored problems equal to the run's present ones. It stores what only
// a run can know: the partitions that it has stopped, the facts that it has been unable to read, and its own errors.
// Other problems are left out. Any command can observe those, and a stored one would outlive its cause.
func (r recorder) problemEntries(s *observe.Snapshot, v *assess.Verdict) (entries []state.Entry) {
	stored := s.State.Problems
	current := map[string]state.Problem{}
	for subject := range stored {
		if r.covers(subject) {
			// An empty message removes the problem, unless a loop below finds it again.
			current[subject] = state.Problem{Subject: subject}
		}
	}
	// The command finish sets the last quotas at its very end, and then removes this problem with storeQuotaProblem. If
	// finish is killed before that, the problem stays, and tells the operator what is missing.
	if r.Finishing && !r.pair.Options.SkipQuotas {
		current[assess.QuotaSubject] = state.Problem{Subject: assess.QuotaSubject, Message: "finish has not set them; run it again", Retrying: true}
	}
	for _, p := range v.Problems {
		// A problem of the kind Stopped is a partition whose copy has ended, and is always stored. One of the kind
		// Unknown is a fact that cannot be read. While the run retries that, it has no severity for a short time, and
		// is then a warning, and finally an error. It is stored once it has a severity.
		reported := p.Severity == assess.Error || (p.Severity != "" && p.Retriable)
		if p.Kind == assess.Stopped || (p.Kind == assess.Unknown && reported) {
			current[p.Subject] = state.Problem{Subject: p.Subject, Message: p.Message, Retrying: p.Retriable}
		}
	}
	for _, f := range r.findings.Sorted() { // the order keeps the choice among several errors stable
		if f.Severity == assess.Error {
			current[f.Subject] = state.Problem{Subject: f.Subject, Message: f.Message}
		}
	}
	for subject, p := range current {
		if p != stored[subject] {
			entries = append(entries, &p)
		}
	}
	return entries
}

// covers reports whether a subject is among the topics, groups and settings that this run copies. The run must not
// remove the stored problems of any other subject, because it has not looked at them.
func (r recorder) covers(subject string) bool {
	if group, ok := strings.CutPrefix(subject, observe.GroupSubjectPrefix); ok {
		return r.scope.CoversGroup(group)
	}
	topic, _, _ := strings.Cut(subject, "/") // a partition's subject is topic/index
	kinds := []string{assess.ACLSubject, assess.QuotaSubject, assess.UserSubject, assess.ConfigSubject, assess.GroupsSubject, assess.TopicsSubject}
	return slices.Contains(kinds, subject) || r.scope.CoversTopic(cluster.Topic{Name: topic})
}

// storeSourceSummary updates the entry State.SourceSummary, which keeps what the command promote needs to know of the
// source, because that may be unreachable by then. The entry lists the quotas that promote must set, and the ACLs and
// topics that the source has deleted. If the ACLs or quotas could not be read in this review, their stored list stays.
func (r recorder) storeSourceSummary(ctx context.Context, s *observe.Snapshot, acls observe.Fact[observe.ACLDifference], quotas observe.Fact[observe.QuotaDifference]) error {
	now := s.State.SourceSummary    // a copy of the stored entry, which the lines below bring up to date
	if r.pair.Options.InGateway() { // an in-gateway replica sets all quotas itself
		now.MissingQuotas = nil
	} else if quotas.Known() {
		now.MissingQuotas = state.QuotasOf(quotas.Value.MissingOnTarget)
	}
	if acls.Known() {
		now.DeletedACLs = acls.Value.DescribeOnlyOnTarget()
	}
	now.DeletedTopics = deletedTopics(s)
	if reflect.DeepEqual(now, s.State.SourceSummary) {
		return nil
	}
	return r.pair.StateLog.Append(ctx, &now)
}

// deletedTopics returns the names of the copies whose source topic has been deleted. A source topic that has the same
// name but another ID was deleted and recreated, so it counts too.
func deletedTopics(s *observe.Snapshot) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(s.State.Topics)) {
		current, exists := s.SourceMetadata.Topics[name]
		copiedID := s.State.Topics[name].SourceID
		recreated := exists && current.ID != copiedID
		stillGone := !exists && slices.Contains(s.State.SourceSummary.DeletedTopics, name)
		provenGone := slices.Contains(s.DeletedOnSource, name) // a topic that is merely not listed may only be hidden
		if recreated || stillGone || provenGone {
			names = append(names, name)
		}
	}
	return names
}

// storeQuotaProblem stores the run's error about quotas. If the run has none, it removes the stored one.
func (r recorder) storeQuotaProblem(ctx context.Context) error {
	p := state.Problem{Subject: assess.QuotaSubject}
	for _, f := range r.findings.Sorted() {
		if f.Severity == assess.Error && f.Subject == assess.QuotaSubject {
			p.Message = f.Message
		}
	}
	if p.Message == r.pair.State().Problems[assess.QuotaSubject].Message {
		return nil
	}
	return r.pair.StateLog.Append(ctx, &p)
}
