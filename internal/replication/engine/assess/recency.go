package assess

import (
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// mark is the log end offsets that the partitions of a source topic had at a time.
type mark struct {
	at   time.Time
	ends []int64
}

func (k *mark) reachedBy(t *state.Topic) bool {
	for index := int32(0); int(index) < len(k.ends); index++ {
		if p := t.Partitions[index]; k.ends[index] > 0 && (p == nil || p.Next < k.ends[index]) {
			return false
		}
	}
	return true
}

// storedMark returns the mark that an earlier run has reached, or nil.
func storedMark(t *state.Topic) *mark {
	if t.Complete == 0 {
		return nil
	}
	k := &mark{at: time.UnixMilli(t.Complete)}
	for index, p := range t.Partitions {
		k.ends = append(k.ends, make([]int64, max(0, int(index)+1-len(k.ends)))...)
		k.ends[index] = p.Reached
	}
	return k
}

// recency says how recent a topic's copy is. The copy of a busy topic never has the latest records,
// so it is as recent as the last mark that it has reached.
func (a *assessor) recency(t *observe.Topic, v *Topic) {
	if t.State == nil || v.mismatch {
		return
	}
	if last := a.previous[t.Name]; last == nil || last.copy != t.State {
		v.next = storedMark(t.State)
	} else if v.next = last.next; (&mark{ends: last.Ends}).reachedBy(t.State) { // or else the target has lost its tail
		v.Complete, v.Ends = last.Complete, last.Ends
	}
	if v.Has(faulty...) {
		return
	}
	now := &mark{at: a.Began}
	for _, p := range t.Partitions {
		now.ends = append(now.ends, p.Source.Value.End)
	}
	for _, k := range []*mark{v.next, now} {
		if k == nil || k.reachedBy(t.State) {
			if v.next = now; k != nil {
				v.Complete, v.Ends = k.at, k.ends
			}
		}
	}
}

// commitsAsOf returns when the source had only the commits that the target has.
func (a *assessor) commitsAsOf() time.Time {
	asOf, previous, wasRecreated := a.Listing.Since, a.Previous.Commits, having(a.Previous.Topics, Recreated)
	limit := func(to time.Time) {
		if to.Before(asOf) {
			asOf = to
		}
	}
	limit(a.Began) // the groups are read later, but only for the topics that existed then
	if !a.AllGroupsKnown() || len(a.leftovers) > 0 {
		limit(previous)
	}
	for _, g := range a.Groups {
		if g.Share != nil && g.Share.Unplaced != "" && !g.Active() {
			limit(previous)
		}
		for _, o := range g.Offsets {
			switched := g.Active() && o.Translated >= 0 && o.Target.At >= o.Translated
			switch {
			case o.Promoted, o.InSync(), switched, a.Topic(o.Partition.Topic).Recreated():
			case o.Regressed && !g.Active(), wasRecreated[o.Partition.Topic]: // the previous time did not cover that topic
				return time.Time{}
			case o.AsOf.After(previous):
				limit(o.AsOf)
			default:
				limit(previous)
			}
		}
	}
	return asOf
}

// Holders names the topics and partitions whose copies are not known to have reached a mark. Topics
// that are promoted, or proven to be deleted or recreated, never will, and do not count. Neither do
// partitions whose source has lost its tail, or that wait for the mark themselves.
func Holders(s *observe.Snapshot, k *observe.Mark) []string {
	holders := slices.Clone(k.Unknown)
	for name, end := range k.Ends {
		t, p := s.Topic(name.Topic), s.Partition(name)
		if end == 0 || t == nil && s.Began.After(k.At) || t != nil && (t.Promoted() || t.Recreated()) {
			continue
		}
		copied := p.Copy()
		if copied != nil && (copied.Stopped != "" || p.Positions) {
			continue
		}
		if copied == nil || t.Source.Value.ID != k.IDs[t.Name] || copied.Next < end || !p.Fault.Known() || p.Fault.Present() {
			holders = append(holders, name.String())
		}
	}
	slices.Sort(holders)
	return holders
}

// Outdated reports whether a copy might never reach a mark, because a log of the source has since
// been replaced or truncated, or because the mark is incomplete.
func Outdated(s *observe.Snapshot, k *observe.Mark) bool {
	for name, end := range k.Ends {
		if t, p := s.Topic(name.Topic), s.Partition(name); s.Began.After(k.At) && t != nil && t.Source.Present() &&
			(p == nil || t.Source.Value.ID != k.IDs[t.Name] || p.Source.Present() && p.Source.Value.End < end) {
			return true
		}
	}
	return len(k.Unknown) > 0
}

// heldCommits adds what the commits wait for, if that is failing or takes long.
func (a *assessor) heldCommits() {
	if a.run.Gate == nil {
		return
	}
	holders := Holders(a.Snapshot, a.run.Gate)
	if a.Began.Sub(a.run.Gate.At) <= MaxLag {
		holders = slices.DeleteFunc(holders, func(holder string) bool {
			name, _, _ := strings.Cut(holder, "/")
			return a.topics[name] == nil || !slices.ContainsFunc(a.topics[name].Problems, func(p Problem) bool {
				return p.Severity != "" && slices.Contains(faulty, p.Kind) && p.Kind != Stale // a stale topic is still copied
			})
		})
	}
	if len(holders) > 0 {
		a.problems = append(a.problems, problem(Held, Warning, GroupsSubject, "their commits are held back until the copy of %s has caught up", strings.Join(holders, ", ")))
	}
}
