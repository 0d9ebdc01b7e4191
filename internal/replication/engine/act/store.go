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

// recorder stores what status and promote cannot find out by themselves.
type recorder struct{ *setup }

// store stores the parts of a verdict that have changed, or whose times are out of date. allCompared says
// that this review has compared all settings.
func (r recorder) store(ctx context.Context, s *observe.Snapshot, v *assess.Verdict, allCompared bool) error {
	entries, leftAlone := r.problemEntries(s, v), leftAloneIn(s)
	for i, t := range s.Topics {
		if !s.Same || !isLiveCopy(t) {
			continue
		}
		if complete := v.Topics[i].Complete; complete.Sub(time.UnixMilli(t.State.Complete)) >= 2*r.Interval {
			for index, end := range v.Topics[i].Ends {
				if p := t.Partitions[index]; p.Copy() != nil && p.Copy().Reached != end {
					entries = append(entries, &state.Reached{Partition: p.Name, End: end})
				}
			}
			entries = append(entries, &state.Complete{Topic: t.Name, Time: complete.UnixMilli()})
		}
		stored := t.State.Groups
		now := state.Groups{Topic: t.Name, Time: max(stored.Time, v.Commits.UnixMilli()), LeftAlone: leftAlone[t.Name]}
		if now.Time-stored.Time >= 2*r.Interval.Milliseconds() || !slices.Equal(now.LeftAlone, stored.LeftAlone) {
			entries = append(entries, &now)
		}
	}
	if s.Same && !r.Finishing {
		entries = append(entries, s.State.Renote("", state.LeftOut, strings.Join(v.LeftOut, "\n"))...)
	}
	// Once the lost tail is dealt with and no change waits, the source has rolled nothing back.
	nothingWaits := allCompared && s.AllGroupsKnown() && !assess.HasErrors(v.Findings)
	if r.Follow && nothingWaits {
		entries = append(entries, s.State.Renote("", state.LostTail, "")...)
	}
	return r.pair.Log.Append(ctx, entries...)
}

// leftAloneIn returns the groups that are active on the target, by topic. One that is unknown stays as it was.
func leftAloneIn(s *observe.Snapshot) map[string][]string {
	groups := map[string][]string{}
	for _, g := range slices.DeleteFunc(slices.Clone(s.Groups), func(g *observe.Group) bool { return g.Known() && !g.Active() }) {
		for _, t := range s.Topics {
			if isLeftAlone(g, t) {
				groups[t.Name] = append(groups[t.Name], g.Name)
			}
		}
	}
	for _, c := range s.Commits.Value.Settings { // the source has deleted these, so promote would take the change for a loss
		if c.Source != nil || c.Target.Copy {
			continue
		}
		group, topic := c.Target.Group, c.Target.Partition.Topic
		if copied := s.State.Partition(c.Target.Partition); copied != nil && !slices.Contains(groups[topic], group) {
			if given, _ := copied.Given(group); given >= 0 {
				groups[topic] = append(groups[topic], group)
			}
		}
	}
	return groups
}

// isLeftAlone is for a group that is active on the target, or unknown.
func isLeftAlone(g *observe.Group, t *observe.Topic) bool {
	if g.Known() {
		return g.Reads(t.Name)
	}
	return t.State != nil && slices.Contains(t.State.Groups.LeftAlone, g.Name)
}

// problemEntries returns the run's errors and unknown facts, and withdraws those in its scope that have gone.
// It leaves out the problems that anyone can observe, so that they end with their cause.
func (r recorder) problemEntries(s *observe.Snapshot, v *assess.Verdict) (entries []state.Entry) {
	stored, current := s.State.Problems, map[string]state.Problem{}
	for subject := range stored {
		if r.covers(subject) {
			current[subject] = state.Problem{Subject: subject}
		}
	}
	if r.Finishing && !r.pair.Options.SkipQuotas { // until finish has got that far
		current[assess.QuotaSubject] = state.Problem{Subject: assess.QuotaSubject, Message: "finish has not set them; run it again", Temporary: true}
	}
	for _, p := range v.Problems {
		reported := p.Severity == assess.Error || p.Severity != "" && p.Temporary
		if p.Kind == assess.Stopped || p.Kind == assess.Unknown && reported {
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

// storeSource stores what promote must know of the source. It keeps what is unknown now.
func (r recorder) storeSource(ctx context.Context, s *observe.Snapshot, acls observe.Fact[observe.ACLDifference], quotas observe.Fact[observe.QuotaDifference]) error {
	now := s.State.Source
	if r.pair.Options.Replica != nil { // it sets every quota that it may
		now.Quotas = nil
	} else if quotas.Known() {
		now.Quotas = state.QuotasOf(quotas.Value.Missing)
	}
	if acls.Known() {
		now.DeletedACLs = acls.Value.ExtraNames()
	}
	now.DeletedTopics = nil
	for _, name := range slices.Sorted(maps.Keys(s.State.Topics)) {
		current, exists := s.Source.Topics[name]
		recreated := exists && current.ID != s.State.Topics[name].Source
		stillGone := !exists && slices.Contains(s.State.Source.DeletedTopics, name)
		if recreated || stillGone || slices.Contains(s.Vanished, name) {
			now.DeletedTopics = append(now.DeletedTopics, name)
		}
	}
	if reflect.DeepEqual(now, s.State.Source) {
		return nil
	}
	return r.pair.Log.Append(ctx, &now)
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
