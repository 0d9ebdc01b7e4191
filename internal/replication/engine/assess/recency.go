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
// The second half is about the gate. Package commits calls BehindMark and MarkIsOutdated to decide when a run may copy
// the commits that it has read, and checkHeldCommits warns if they have to wait for long.

// topicMark has the log end offsets that one source topic had at a time, by partition. The gate uses observe.Mark instead,
// which covers all topics.
type topicMark struct {
	at   time.Time
	ends []int64
}

// reachedBy reports whether every partition of a copy has come as far as the mark.
func (k *topicMark) reachedBy(t *state.Topic) bool {
	for index := int32(0); int(index) < len(k.ends); index++ {
		end, copied := k.ends[index], t.Partitions[index]
		if end > 0 && (copied == nil || copied.SourcePosition < end) {
			return false
		}
	}
	return true
}

// storedMark returns the last mark that the copy has reached according to the state, or nil if there is none.
func storedMark(t *state.Topic) *topicMark {
	if t.RecordsAsOfMs == 0 {
		return nil
	}
	k := &topicMark{at: time.UnixMilli(t.RecordsAsOfMs)}
	for index, p := range t.Partitions {
		for len(k.ends) <= int(index) {
			k.ends = append(k.ends, 0)
		}
		k.ends[index] = p.ConfirmedEnd
	}
	return k
}

// setRecency sets v.RecordsAsOf, the time up to which a topic's copy has all records.
//
// The copy of a busy topic never has the very latest records. So a verdict remembers the source's log end offsets as a
// mark, in v.nextMark. Say that the source ends at 100 at 12:00:00. A later verdict finds the copy at 120 and the
// source at 150. The copy has passed 100, so RecordsAsOf becomes 12:00:00, and 150 becomes the next mark.
func (a *assessor) setRecency(t *observe.Topic, v *Topic) {
	if t.Stored == nil || v.recordsDiffer {
		return
	}
	// last is the previous verdict on the topic, and last.stored is the t.Stored that it saw. If that pointer has
	// changed, the topic is being copied again from the start, and the old marks no longer apply.
	last := a.previousTopics[t.Name]
	if last == nil || last.stored != t.Stored { // the first verdict on this copy
		v.nextMark = storedMark(t.Stored)
	} else {
		v.nextMark = last.nextMark
		reached := &topicMark{at: last.RecordsAsOf, ends: last.SourceEnds}
		// Keep the previous verdict's RecordsAsOf, unless the target has lost records and fallen below that mark.
		if reached.reachedBy(t.Stored) {
			v.reach(reached)
		}
	}
	// With an unreliable copy, such as a stopped or stale one, the position does not prove that all earlier records are
	// there. So its time must not advance.
	if v.Has(unreliableKinds...) {
		return
	}
	now := &topicMark{at: a.BeganAt}
	for _, p := range t.Partitions {
		now.ends = append(now.ends, p.SourceBounds.Value.End)
	}
	// Keep aiming at v.nextMark until the copy has reached it, and only then aim at now. A copy that has even reached
	// now is complete as of this snapshot.
	if v.nextMark == nil {
		v.nextMark = now
	} else if v.nextMark.reachedBy(t.Stored) {
		v.reach(v.nextMark)
		v.nextMark = now
	}
	if now.reachedBy(t.Stored) {
		v.reach(now)
		v.nextMark = now
	}
}

// reach records that the copy has reached the mark k.
func (t *Topic) reach(k *topicMark) { t.RecordsAsOf, t.SourceEnds = k.at, k.ends }

// commitsAsOf returns the time up to which the target has all of the source's commits. At best, that is when the groups
// were read. Each commit that is unknown or not copied yet limits it to an earlier time, usually that of the previous
// verdict. The zero time means that it is unknown.
func (a *assessor) commitsAsOf() time.Time {
	previous := a.PreviousVerdict.CommitsAsOf
	wasRecreated := topicsHaving(a.PreviousVerdict.Topics, Recreated)
	asOf := a.GroupListing.Since // when the groups were read
	limit := func(to time.Time) {
		if to.Before(asOf) {
			asOf = to
		}
	}
	limit(a.BeganAt) // only commits for the topics that existed then were read
	if !a.AllGroupsKnown() || len(a.commitsToRemove) > 0 {
		limit(previous) // a commit may be missing, or has yet to be removed
	}
	for _, g := range a.Groups {
		// A share group cannot be copied while the source reports no start offset for a partition. That does not matter
		// once the group is active on the target.
		if g.Share != nil && g.Share.PartitionWithoutStart != "" && !g.ActiveOnTarget() {
			limit(previous)
		}
		for _, o := range g.Offsets {
			// Translated is the target offset that corresponds to the source's commit, or -1 if the copy has not come
			// that far.
			switched := g.ActiveOnTarget() && o.Translated >= 0 && o.Target.At >= o.Translated
			if o.TopicPromoted || o.InSync() || switched || a.Topic(o.Partition.Topic).RecreatedOnSource() {
				continue // there is nothing to copy
			}
			switch {
			case o.BelowLastCopied && !g.ActiveOnTarget(): // the target has lost a commit, so the previous time no longer holds
				return time.Time{}
			case wasRecreated[o.Partition.Topic]: // the previous time ignored that topic's commits
				return time.Time{}
			case o.TargetAsOf.After(previous): // the target's commit is an older one of the source
				limit(o.TargetAsOf)
			default:
				limit(previous)
			}
		}
	}
	return asOf
}

// BehindMark names the topics and partitions that have not reached the mark k, and so keep a run from copying commits.
// The run takes a mark after it has read the source's commits, and copies those only when BehindMark returns nothing. A
// group that fails over thus finds every record that the source had when it committed; see package commits.
//
// A copy that can never reach the mark is no holder: one that is promoted, or whose source is deleted, recreated or has
// lost its tail.
//
// Some partitions store an application's checkpoints, as the offsets topic of Kafka Connect does. Their records wait at
// the gate like commits, so they are no holders either: they would wait for themselves.
func BehindMark(s *observe.Snapshot, k *observe.Mark) []string {
	holders := slices.Clone(k.Unreadable)
	for name, end := range k.Ends {
		if end != 0 && isBehindMark(s, k, name) {
			holders = append(holders, name.String())
		}
	}
	slices.Sort(holders)
	return holders
}

// isBehindMark reports whether one partition of the mark k is a holder. Even a copy that has come far enough is one until
// it has been checked for lost and foreign records, because the source may have other records at those offsets by now.
func isBehindMark(s *observe.Snapshot, k *observe.Mark, name cluster.Partition) bool {
	t := s.Topic(name.Topic)
	if t == nil {
		// The snapshot lacks the topic. If the snapshot is newer than the mark, the topic was deleted. Otherwise it was
		// created after the snapshot, and has yet to be copied.
		deleted := s.BeganAt.After(k.TakenAt)
		return !deleted
	}
	if t.Promoted() || t.RecreatedOnSource() {
		return false
	}
	p := s.Partition(name)
	copied := p.Stored()
	if copied == nil {
		return true
	}
	if copied.StopReason != "" || p.HasCheckpoints {
		return false
	}
	sameTopic := t.Source.Value.ID == k.TopicIDs[t.Name] // false if it was recreated since the mark
	reached := sameTopic && copied.SourcePosition >= k.Ends[name]
	provenFaultless := p.StopCause.Absent() // a check has found no lost or foreign records
	return !reached || !provenFaultless
}

// MarkIsOutdated reports whether the run should give up the mark k and take a new one, because the copies might never reach
// it. That is so if a topic of the source has since been replaced or truncated, or if the mark is incomplete.
func MarkIsOutdated(s *observe.Snapshot, k *observe.Mark) bool {
	for name, end := range k.Ends {
		t := s.Topic(name.Topic)
		if !s.BeganAt.After(k.TakenAt) || t == nil || !t.Source.Present() { // the snapshot has no newer facts about the topic
			continue
		}
		p := s.Partition(name)
		if p == nil || t.Source.Value.ID != k.TopicIDs[t.Name] { // replaced
			return true
		}
		if p.SourceBounds.Present() && p.SourceBounds.Value.End < end { // truncated
			return true
		}
	}
	return len(k.Unreadable) > 0 // a mark with unread log end offsets is never reached
}

// checkHeldCommits warns that the commits are waiting at the gate. A short wait is normal, so at first it names only
// the holders that are failing. After MaxLag it names them all.
func (a *assessor) checkHeldCommits() {
	if a.run.CommitMark == nil {
		return
	}
	holders := BehindMark(a.Snapshot, a.run.CommitMark)
	if a.BeganAt.Sub(a.run.CommitMark.TakenAt) <= MaxLag {
		holders = slices.DeleteFunc(holders, func(holder string) bool { return !a.failing(holder) })
	}
	if len(holders) > 0 {
		a.generalProblems = append(a.generalProblems, newProblem(CommitsHeld, Warning, GroupsSubject, "their commits are held back until the copy of %s has caught up", strings.Join(holders, ", ")))
	}
}

// failing reports whether a warning or an error keeps a topic from being copied. subject is the topic or one of its
// partitions.
func (a *assessor) failing(subject string) bool {
	name, _, _ := strings.Cut(subject, "/") // a partition's subject is "topic/index"
	t := a.topicVerdicts[name]
	return t != nil && slices.ContainsFunc(t.Problems, func(p Problem) bool {
		return p.Severity != "" && slices.Contains(unreliableKinds, p.Kind) && p.Kind != Stale // a stale topic is still copied
	})
}
