package assess

import (
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file works out how recent the copy is, which is what a failover would lose. setRecency finds the time up to
// which the target has all records of a topic, and commitsAsOf the same for the commits. Assess calls both.
//
// The second half is about the gate. Package commits calls Holders and Outdated to decide when a run may copy the
// commits that it has read, and checkHeldCommits warns if they have to wait for long.

// mark has the log end offsets that one source topic had at a time, by partition. The gate uses observe.Mark instead,
// which covers all topics.
type mark struct {
	at   time.Time
	ends []int64
}

// reachedBy reports whether every partition of a copy has come as far as the mark.
func (k *mark) reachedBy(t *state.Topic) bool {
	for index := int32(0); int(index) < len(k.ends); index++ {
		end, copied := k.ends[index], t.Partitions[index]
		if end > 0 && (copied == nil || copied.Next < end) { // Next is the next source offset to copy
			return false
		}
	}
	return true
}

// storedMark returns the last mark that the copy has reached according to the state, or nil if there is none. The state
// has the mark's time in t.Complete, and its offsets in each partition's field Reached.
func storedMark(t *state.Topic) *mark {
	if t.Complete == 0 {
		return nil
	}
	k := &mark{at: time.UnixMilli(t.Complete)}
	for index, p := range t.Partitions {
		for len(k.ends) <= int(index) {
			k.ends = append(k.ends, 0)
		}
		k.ends[index] = p.Reached
	}
	return k
}

// setRecency sets v.Complete, the time up to which a topic's copy has all records.
//
// The copy of a busy topic never has the very latest records. So a verdict remembers the source's log end offsets as a
// mark, in v.next. Say that the source ends at 100 at 12:00:00. A later verdict finds the copy at 120 and the source at
// 150. The copy has passed 100, so Complete becomes 12:00:00, and 150 becomes the next mark.
func (a *assessor) setRecency(t *observe.Topic, v *Topic) {
	if t.State == nil || v.mismatch { // there is no copy, or its records differ from the source's
		return
	}
	// last is the previous verdict on the topic, and last.copy is the t.State that it saw. If that pointer has changed,
	// the topic is being copied again from the start, and the old marks no longer apply.
	last := a.previous[t.Name]
	if last == nil || last.copy != t.State { // the first verdict on this copy
		v.next = storedMark(t.State)
	} else {
		v.next = last.next
		reached := &mark{at: last.Complete, ends: last.Ends}
		// Keep the previous verdict's Complete, unless the target has lost records and fallen below that mark.
		if reached.reachedBy(t.State) {
			v.reach(reached)
		}
	}
	// With a faulty copy, such as a stopped or stale one, the position does not prove that all earlier records are
	// there. So its time must not advance.
	if v.Has(faulty...) {
		return
	}
	now := &mark{at: a.Began}
	for _, p := range t.Partitions {
		now.ends = append(now.ends, p.Source.Value.End)
	}
	// Keep aiming at v.next until the copy has reached it, and only then aim at now. A copy that has even reached now is
	// complete as of this snapshot.
	if v.next == nil {
		v.next = now
	} else if v.next.reachedBy(t.State) {
		v.reach(v.next)
		v.next = now
	}
	if now.reachedBy(t.State) {
		v.reach(now)
		v.next = now
	}
}

// reach records that the copy has reached the mark k.
func (t *Topic) reach(k *mark) { t.Complete, t.Ends = k.at, k.ends }

// commitsAsOf returns the time up to which the target has all of the source's commits. At best, that is when the groups
// were read. Each commit that is unknown or not copied yet limits it to an earlier time, usually that of the previous
// verdict. The zero time means that it is unknown.
func (a *assessor) commitsAsOf() time.Time {
	previous := a.Previous.Commits
	wasRecreated := having(a.Previous.Topics, Recreated)
	asOf := a.Listing.Since // when the groups were read
	limit := func(to time.Time) {
		if to.Before(asOf) {
			asOf = to
		}
	}
	limit(a.Began) // only commits for the topics that existed then were read
	// leftovers are commits that the source has deleted, and the target still has.
	if !a.AllGroupsKnown() || len(a.leftovers) > 0 {
		limit(previous) // a commit may be missing, or has yet to be removed
	}
	for _, g := range a.Groups {
		// A share group cannot be copied while the source reports no start offset for a partition (Unplaced). That does
		// not matter once the group is Active, which means in use on the target.
		if g.Share != nil && g.Share.Unplaced != "" && !g.Active() {
			limit(previous)
		}
		for _, o := range g.Offsets {
			// Translated is the target offset that corresponds to the source's commit, or -1 if the copy has not come
			// that far. InSync says that the target's commit equals it.
			switched := g.Active() && o.Translated >= 0 && o.Target.At >= o.Translated
			if o.Promoted || o.InSync() || switched || a.Topic(o.Partition.Topic).Recreated() {
				continue // there is nothing to copy
			}
			switch {
			case o.Regressed && !g.Active(): // the target has lost a commit, so the previous time no longer holds
				return time.Time{}
			case wasRecreated[o.Partition.Topic]: // the previous time ignored that topic's commits
				return time.Time{}
			case o.AsOf.After(previous): // the target has an older commit, which was the source's latest at the time AsOf
				limit(o.AsOf)
			default:
				limit(previous)
			}
		}
	}
	return asOf
}

// Holders names the topics and partitions that have not reached the mark k, and so keep a run from copying commits. The
// run takes a mark after it has read the source's commits, and copies those only when Holders returns nothing. A group
// that fails over thus finds every record that the source had when it committed; see package commits.
//
// A copy that can never reach the mark is no holder: one that is promoted, or whose source is deleted, recreated or has
// lost its tail.
//
// Some partitions store an application's progress, as the offsets topic of Kafka Connect does. Their records wait at
// the gate like commits, so they are no holders either: they would wait for themselves.
func Holders(s *observe.Snapshot, k *observe.Mark) []string {
	holders := slices.Clone(k.Unknown) // those whose log end offsets could not be read when the mark was taken
	for name, end := range k.Ends {
		if end != 0 && holdsBack(s, k, name) {
			holders = append(holders, name.String())
		}
	}
	slices.Sort(holders)
	return holders
}

// holdsBack reports whether one partition of the mark k is a holder. Even a copy that has come far enough is one until
// it has been checked for faults, because the source may have other records at those offsets by now.
func holdsBack(s *observe.Snapshot, k *observe.Mark, name cluster.Partition) bool {
	t := s.Topic(name.Topic)
	if t == nil {
		// The snapshot lacks the topic. If the snapshot is newer than the mark, the topic was deleted. Otherwise it was
		// created after the snapshot, and has yet to be copied.
		deleted := s.Began.After(k.At)
		return !deleted
	}
	if t.Promoted() || t.Recreated() {
		return false
	}
	p := s.Partition(name)
	copied := p.Copy()
	if copied == nil {
		return true
	}
	if copied.Stopped != "" || p.Positions { // a run has given it up, or it stores an application's progress
		return false
	}
	sameTopic := t.Source.Value.ID == k.IDs[t.Name] // false if it was recreated since the mark
	reached := sameTopic && copied.Next >= k.Ends[name]
	provenFaultless := p.Fault.Presence == observe.Absent // a check has found no lost or foreign records
	return !reached || !provenFaultless
}

// Outdated reports whether the run should give up the mark k and take a new one, because the copies might never reach
// it. That is so if a topic of the source has since been replaced or truncated, or if the mark is incomplete.
func Outdated(s *observe.Snapshot, k *observe.Mark) bool {
	for name, end := range k.Ends {
		t := s.Topic(name.Topic)
		if !s.Began.After(k.At) || t == nil || !t.Source.Present() { // the snapshot has no newer facts about the topic
			continue
		}
		p := s.Partition(name)
		if p == nil || t.Source.Value.ID != k.IDs[t.Name] { // replaced
			return true
		}
		if p.Source.Present() && p.Source.Value.End < end { // truncated
			return true
		}
	}
	return len(k.Unknown) > 0 // a mark with unread log end offsets is never reached
}

// checkHeldCommits warns that the commits are waiting at the gate. A short wait is normal, so at first it names only
// the holders that are failing. After MaxLag it names them all.
func (a *assessor) checkHeldCommits() {
	if a.run.Gate == nil {
		return
	}
	holders := Holders(a.Snapshot, a.run.Gate)
	if a.Began.Sub(a.run.Gate.At) <= MaxLag {
		holders = slices.DeleteFunc(holders, func(holder string) bool { return !a.failing(holder) })
	}
	if len(holders) > 0 {
		a.problems = append(a.problems, problem(Held, Warning, GroupsSubject, "their commits are held back until the copy of %s has caught up", strings.Join(holders, ", ")))
	}
}

// failing reports whether a warning or an error keeps a topic from being copied. subject is the topic or one of its
// partitions.
func (a *assessor) failing(subject string) bool {
	name, _, _ := strings.Cut(subject, "/") // a partition's subject is "topic/index"
	t := a.topics[name]
	return t != nil && slices.ContainsFunc(t.Problems, func(p Problem) bool {
		return p.Severity != "" && slices.Contains(faulty, p.Kind) && p.Kind != Stale // a stale topic is still copied
	})
}
