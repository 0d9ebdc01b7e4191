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

// recorder writes to the state topic what the commands status and promote cannot observe by themselves,
// such as a run's errors, and how recent the copy was before the source became unreachable.
type recorder struct{ *setup }

// store stores the parts of a verdict that have changed, or whose times are out of date. allCompared is
// true if this review has compared all settings.
func (r recorder) store(ctx context.Context, s *observe.Snapshot, v *assess.Verdict, allCompared bool) error {
	entries := r.problemEntries(s, v)
	leftAlone := groupsLeftAlone(s)
	for i, t := range s.Topics {
		if s.Same && isLiveCopy(t) {
			entries = append(entries, r.recordEntries(t, &v.Topics[i])...)
			entries = append(entries, r.commitEntries(t, v.Commits, leftAlone[t.Name])...)
		}
	}
	if s.Same && !r.Finishing {
		entries = append(entries, s.State.Renote("", state.LeftOut, strings.Join(v.LeftOut, "\n"))...)
	}
	// The note LostTail holds back changes that may come from a restored backup of the source. A stopped
	// partition is an error, and so is a change that the note holds back. If a complete review finds no
	// error, the operator has deleted the stopped copies, and the note has nothing left to protect.
	nothingWaits := allCompared && s.AllGroupsKnown() && !assess.HasErrors(v.Findings)
	if r.Follow && nothingWaits {
		entries = append(entries, s.State.Renote("", state.LostTail, "")...)
	}
	return r.pair.Log.Append(ctx, entries...)
}

// storeEvery is by how many intervals a time must advance before it is stored again. It keeps the state topic small.
const storeEvery = 2

// recordEntries returns the entries that store how recent a mirror's records are.
func (r recorder) recordEntries(t *observe.Topic, v *assess.Topic) (entries []state.Entry) {
	advanced := v.Complete.Sub(time.UnixMilli(t.State.Complete))
	if advanced < storeEvery*r.Interval {
		return nil
	}
	for index, end := range v.Ends {
		p := t.Partitions[index]
		if p.Copy() != nil && p.Copy().Reached != end {
			entries = append(entries, &state.Reached{Partition: p.Name, End: end})
		}
	}
	return append(entries, &state.Complete{Topic: t.Name, Time: v.Complete.UnixMilli()})
}

// commitEntries returns the entry that stores how recent a mirror's commits are, and which groups are left alone.
func (r recorder) commitEntries(t *observe.Topic, asOf time.Time, leftAlone []string) []state.Entry {
	stored := t.State.Groups
	current := state.Groups{Topic: t.Name, Time: max(stored.Time, asOf.UnixMilli()), LeftAlone: leftAlone}
	advancedMs := current.Time - stored.Time
	if advancedMs < storeEvery*r.Interval.Milliseconds() && slices.Equal(current.LeftAlone, stored.LeftAlone) {
		return nil
	}
	return []state.Entry{&current}
}

// groupsLeftAlone returns, by topic, the groups whose offsets on the target are their own, so that no run changes them.
func groupsLeftAlone(s *observe.Snapshot) map[string][]string {
	groups := map[string][]string{}
	for _, g := range s.Groups {
		if g.Known() && !g.Active() {
			continue
		}
		for _, t := range s.Topics {
			if isLeftAlone(g, t) {
				groups[t.Name] = append(groups[t.Name], g.Name)
			}
		}
	}
	// s.Groups lacks a group that the source has deleted. If that group has moved a copied offset on the
	// target, it must be listed too. Otherwise promote would take the change for a lost commit.
	for _, c := range s.Commits.Value.Settings {
		if c.Source != nil || c.Target.Copy {
			continue
		}
		group, topic := c.Target.Group, c.Target.Partition.Topic
		copied := s.State.Partition(c.Target.Partition)
		if copied == nil || slices.Contains(groups[topic], group) {
			continue
		}
		if lastCopied, _ := copied.Given(group); lastCopied >= 0 {
			groups[topic] = append(groups[topic], group)
		}
	}
	return groups
}

// isLeftAlone reports whether a group that is active on the target reads a topic. For an unknown
// group, it repeats what the state says.
func isLeftAlone(g *observe.Group, t *observe.Topic) bool {
	if g.Known() {
		return g.Reads(t.Name)
	}
	return t.State != nil && slices.Contains(t.State.Groups.LeftAlone, g.Name)
}

// problemEntries returns the entries that store the run's errors and unknown facts, and that remove the stored
// ones that have gone. It leaves out the problems that any command can observe, so that those end with their cause.
func (r recorder) problemEntries(s *observe.Snapshot, v *assess.Verdict) (entries []state.Entry) {
	stored := s.State.Problems
	current := map[string]state.Problem{}
	for subject := range stored {
		if r.covers(subject) {
			current[subject] = state.Problem{Subject: subject} // an empty message removes it, unless it recurs below
		}
	}
	// finish sets the last quotas at its very end, and then removes this problem. If it is killed before, the problem stays.
	if r.Finishing && !r.pair.Options.SkipQuotas {
		current[assess.QuotaSubject] = state.Problem{Subject: assess.QuotaSubject, Message: "finish has not set them; run it again", Temporary: true}
	}
	for _, p := range v.Problems {
		reported := p.Severity == assess.Error || (p.Severity != "" && p.Temporary)
		if p.Kind == assess.Stopped || (p.Kind == assess.Unknown && reported) {
			current[p.Subject] = state.Problem{Subject: p.Subject, Message: p.Message, Temporary: p.Temporary}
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

// covers reports whether the subject of a finding is within the run's scope.
func (r recorder) covers(subject string) bool {
	if group, ok := strings.CutPrefix(subject, observe.GroupPrefix); ok {
		return r.scope.Group(group)
	}
	topic, _, _ := strings.Cut(subject, "/")
	kinds := []string{assess.ACLSubject, assess.QuotaSubject, assess.UserSubject, assess.ConfigSubject, assess.GroupsSubject, assess.TopicsSubject}
	return slices.Contains(kinds, subject) || r.scope.Topic(cluster.Topic{Name: topic})
}

// storeSource stores how the source differs from the target, because promote may be unable to ask the
// source. If the ACLs or quotas are unknown now, their stored differences stay.
func (r recorder) storeSource(ctx context.Context, s *observe.Snapshot, acls observe.Fact[observe.ACLDifference], quotas observe.Fact[observe.QuotaDifference]) error {
	now := s.State.Source
	if r.pair.Options.Replica != nil { // a replica inside the target leaves no quota for promote to set
		now.Quotas = nil
	} else if quotas.Known() {
		now.Quotas = state.QuotasOf(quotas.Value.Missing)
	}
	if acls.Known() {
		now.DeletedACLs = acls.Value.ExtraNames()
	}
	now.DeletedTopics = deletedTopics(s)
	if reflect.DeepEqual(now, s.State.Source) {
		return nil
	}
	return r.pair.Log.Append(ctx, &now)
}

// deletedTopics returns the names of the copies whose topic the source has deleted, and perhaps recreated.
func deletedTopics(s *observe.Snapshot) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(s.State.Topics)) {
		current, exists := s.Source.Topics[name]
		recreated := exists && current.ID != s.State.Topics[name].Source
		stillGone := !exists && slices.Contains(s.State.Source.DeletedTopics, name)
		if recreated || stillGone || slices.Contains(s.Vanished, name) {
			names = append(names, name)
		}
	}
	return names
}

// storeQuotaProblem stores the run's error about quotas, or that it has none.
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
	return r.pair.Log.Append(ctx, &p)
}
