package assess

import (
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file works out how recent the copy is, and so what a failover would lose. setRecency finds the time up to which
// the target has all records of a topic, and commitsAsOf does the same for the commits.

// topicMark has the log end offsets that a source topic had at one time, by partition. A copy that has reached the mark is
// at least that recent.
type topicMark struct {
	at   time.Time
	ends []int64
}

// reachedBy reports whether every partition of a copy has come as far as the mark.
func (m *topicMark) reachedBy(stored *state.Topic) bool {
	for index, end := range m.ends {
		copied := stored.Partitions[int32(index)]
		if end > 0 && (copied == nil || copied.SourcePosition < end) {
			return false
		}
	}
	return true
}

// setRecency sets verdict.RecordsAsOf, the time up to which a topic's copy has all records. It stays zero if there is no
// copy, or if a comparison has found that its records differ from the source's.
//
// The copy of a busy topic never has the very latest records. So a verdict remembers the source's log end offsets as a
// mark, in verdict.nextMark. Say that the source ends at 100 at 12:00:00. A later verdict finds the copy at 120 and the
// source at 150. The copy is beyond 100, so RecordsAsOf becomes 12:00:00, and 150 becomes the next mark.
func (a *assessor) setRecency(topic *observe.Topic, verdict *Topic) {
	if topic.Stored == nil || verdict.recordsDiffer {
		return
	}
	a.restoreMarks(topic, verdict)
	if next := verdict.nextMark; next != nil { // a wrong time would look right if the copy reached the mark after it
		verdict.nextMark = &topicMark{at: a.correctTime(next.at), ends: next.ends}
	}
	// The position of a faulty copy does not prove that all earlier records are there, so its time must not advance.
	if verdict.Has(unreliableKinds...) {
		return
	}
	current := &topicMark{at: a.Snapshot.BeganAt}
	for _, p := range topic.Partitions {
		current.ends = append(current.ends, p.SourceBounds.Value.End)
	}
	// Keep the next mark until the copy has reached it, or else a busy topic would never reach any.
	if verdict.nextMark == nil {
		verdict.nextMark = current
	} else if verdict.nextMark.reachedBy(topic.Stored) {
		a.setRecordsAsOf(verdict, verdict.nextMark)
		verdict.nextMark = current
	}
	if current.reachedBy(topic.Stored) {
		a.setRecordsAsOf(verdict, current)
		verdict.nextMark = current
	}
}

// restoreMarks carries over the previous verdict's next mark. It also carries over RecordsAsOf, unless the target has lost
// records since. If no previous verdict is about this copy, the next mark comes from the state instead, so that setRecency
// checks whether the target still has those records.
func (a *assessor) restoreMarks(topic *observe.Topic, verdict *Topic) {
	previous := a.previousTopics[topic.Name]
	if previous == nil || previous.stored != topic.Stored { // the pointer changes when a topic is copied again
		verdict.nextMark = storedMark(topic.Stored)
		return
	}
	verdict.nextMark = previous.nextMark
	lastReached := &topicMark{at: previous.RecordsAsOf, ends: previous.SourceEnds}
	if lastReached.reachedBy(topic.Stored) {
		a.setRecordsAsOf(verdict, lastReached)
	}
}

func (a *assessor) setRecordsAsOf(verdict *Topic, reached *topicMark) {
	verdict.RecordsAsOf, verdict.SourceEnds = a.correctTime(reached.at), reached.ends
}

// storedMark returns the last mark that the copy has reached, or nil if there is none. The state has the mark's time in
// RecordsAsOfMs, and its offsets in each partition's ConfirmedEnd.
func storedMark(stored *state.Topic) *topicMark {
	if stored.RecordsAsOfMs == 0 {
		return nil
	}
	mark := &topicMark{at: time.UnixMilli(stored.RecordsAsOfMs)}
	for index, copied := range stored.Partitions {
		for len(mark.ends) <= int(index) {
			mark.ends = append(mark.ends, 0)
		}
		mark.ends[index] = copied.ConfirmedEnd
	}
	return mark
}

// commitsAsOf returns the time up to which the target has all of the source's commits. At best, that is when the groups
// were read. Each commit that is unknown or not copied yet limits it to an earlier time, usually that of the previous
// verdict. The zero time means that it is unknown.
func (a *assessor) commitsAsOf() time.Time {
	previous := a.PreviousVerdict.CommitsAsOf
	wasRecreated := topicsHaving(a.PreviousVerdict.Topics, Recreated)
	asOf := a.Snapshot.GroupListing.Since // when the groups were read
	limitTo := func(limit time.Time) {
		if limit.Before(asOf) {
			asOf = limit
		}
	}
	limitTo(a.Snapshot.BeganAt) // only commits for the topics that existed then were read
	if !a.Snapshot.AllGroupsKnown() || len(a.commitsToRemove) > 0 {
		limitTo(previous) // a commit may be missing, or has yet to be removed
	}
	for _, group := range a.Snapshot.Groups {
		if group.Share.WhyIncomplete() != "" && !group.ActiveOnTarget() { // a share group that cannot be copied
			limitTo(previous)
		}
		for _, offset := range group.Offsets {
			if !a.needsCopying(group, offset) {
				continue
			}
			targetLostCopiedCommit := offset.BelowLastCopied && !group.ActiveOnTarget()
			switch {
			case targetLostCopiedCommit:
				return time.Time{}
			case wasRecreated[offset.Partition.Topic]: // the previous verdict ignored this topic, so its time is no guide
				return time.Time{}
			case offset.TargetAsOf.After(previous): // the target has the commit that the source had at TargetAsOf
				limitTo(offset.TargetAsOf)
			default:
				limitTo(previous)
			}
		}
	}
	return asOf
}

// needsCopying reports whether the target lacks a commit of the source that still matters there. It no longer
// matters if the topic is promoted or recreated on the source, or if the group has switched to the target and caught up.
func (a *assessor) needsCopying(group *observe.Group, offset observe.Offset) bool {
	switched := group.ActiveOnTarget() && targetHasReached(offset)
	if offset.TopicPromoted || offset.InSync() || switched {
		return false
	}
	return !a.Snapshot.Topic(offset.Partition.Topic).RecreatedOnSource()
}
