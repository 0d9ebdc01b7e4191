package assess

import (
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file decides when a run may copy commits to mirrors. The run reads the source's commits, and then takes a mark: the
// source's log end offsets at that time. It copies the commits only once all mirrors have reached the mark. A group that
// fails over thus finds every record that the source had when it committed.

// BehindMark names the topics and partitions that have yet to reach the mark, and so hold the commits back.
//
// It omits the copies that can never reach it: those that are promoted, or whose source has lost its tail or has been
// deleted or recreated. It also omits the partitions with an application's checkpoints, such as the offsets topic of
// Kafka Connect. Their records are held back like commits, so they would wait for themselves.
func BehindMark(snapshot *observe.Snapshot, mark *observe.Mark) []string {
	behind := slices.Clone(mark.Unreadable)
	for name, end := range mark.Ends {
		everHadRecords := end != 0
		if everHadRecords && isBehindMark(snapshot, mark, name) {
			behind = append(behind, name.String())
		}
	}
	slices.Sort(behind)
	return behind
}

// isBehindMark reports whether one partition holds the commits back. Even a copy that has come far enough does so until a
// check has ruled out every cause to stop it, such as that the source has other records at those offsets by now.
func isBehindMark(snapshot *observe.Snapshot, mark *observe.Mark, name cluster.Partition) bool {
	topic := snapshot.Topic(name.Topic)
	if topic == nil {
		// A snapshot that is newer than the mark lacks a deleted topic. An older one lacks a new topic, yet to be copied.
		deleted := snapshot.BeganAt.After(mark.TakenAt)
		return !deleted
	}
	if topic.Promoted() || topic.RecreatedOnSource() {
		return false
	}
	partition := snapshot.Partition(name)
	copied := partition.Stored()
	if copied == nil {
		return true
	}
	lostTail := copied.StopReason != ""
	if lostTail || partition.HasCheckpoints {
		return false
	}
	sameTopic := topic.Source.Value.ID == mark.TopicIDs[topic.Name] // false if it was recreated since the mark
	reached := sameTopic && copied.SourcePosition >= mark.Ends[name]
	checkSucceeded := partition.StopCause.Absent()
	return !reached || !checkSucceeded
}

// MarkIsOutdated reports whether the run should give up the mark and take a new one, because the copies might never reach
// it. That is so if a topic of the source has since been replaced or truncated, or if the mark is incomplete.
func MarkIsOutdated(snapshot *observe.Snapshot, mark *observe.Mark) bool {
	for name, end := range mark.Ends {
		topic := snapshot.Topic(name.Topic)
		hasNewerFacts := snapshot.BeganAt.After(mark.TakenAt) && topic != nil && topic.Source.Present()
		if !hasNewerFacts {
			continue
		}
		partition := snapshot.Partition(name)
		if partition == nil || topic.Source.Value.ID != mark.TopicIDs[topic.Name] { // replaced
			return true
		}
		if partition.SourceBounds.Present() && partition.SourceBounds.Value.End < end { // truncated
			return true
		}
	}
	return len(mark.Unreadable) > 0 // a mark with unread log end offsets is never reached
}

// checkHeldCommits warns that the commits are held back. A short wait is normal, so until MaxLag it names only the topics
// and partitions that are failing.
func (a *assessor) checkHeldCommits() {
	if a.run.CommitMark == nil {
		return
	}
	behind := BehindMark(a.Snapshot, a.run.CommitMark)
	if a.Snapshot.BeganAt.Sub(a.run.CommitMark.TakenAt) <= MaxLag {
		behind = slices.DeleteFunc(behind, func(subject string) bool { return !a.failing(subject) })
	}
	if len(behind) > 0 {
		a.addGeneral(newProblem(CommitsHeld, Warning, GroupsSubject,
			"their commits are held back until the copy of %s has caught up", strings.Join(behind, ", ")))
	}
}

// failing reports whether a warning or an error keeps a topic, or a partition's topic, from being copied.
func (a *assessor) failing(subject string) bool {
	name, _, _ := strings.Cut(subject, "/") // a partition's subject is "topic/index"
	verdict := a.topicVerdicts[name]
	return verdict != nil && slices.ContainsFunc(verdict.Problems, func(p Problem) bool {
		mayLackRecords := slices.Contains(unreliableKinds, p.Kind)
		preventsCopying := mayLackRecords && p.Kind != Stale // a stale topic differs from its source, but is still copied
		return preventsCopying && p.Severity != silent
	})
}
