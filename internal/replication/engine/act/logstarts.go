package act

import (
	"context"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// A mirror has no retention of its own. Each review deletes the records that the source has deleted, by raising the
// mirror's log start offset with an import request that carries no records. Three kinds of records are kept:
//   - those that the source may have lost by accident, because the mirror then has the only copy;
//   - those that a group would read after a failover, because its latest commit has not been copied yet;
//   - those that a group which is already active on the target has yet to read.

// raiseLogStarts raises the log start offset of each mirror as far towards its source's as it may.
func (m mirrorKeeper) raiseLogStarts(ctx context.Context, snapshot *observe.Snapshot, jobs []*copier.Job) error {
	outdatedCommits := lowestOutdatedCommits(snapshot)
	var due []*copier.Job
	for _, job := range jobs {
		isHealthy := job.CheckedAndRunning() // it has not stopped, and has checked its source for a lost tail
		mayDelete := isHealthy && noLossBeforeLogStart(snapshot, job)
		if mayDelete && wantedLogStart(snapshot, job, outdatedCommits) > job.Stored.TargetStart {
			due = append(due, job)
		}
	}
	if len(due) == 0 {
		return nil
	}
	slowestGroups, allKnown, err := m.slowestActiveGroups(ctx, snapshot)
	if !allKnown { // an unknown group may need any record
		return err
	}
	imports := make([]cluster.Import, len(due))
	for i, job := range due {
		start := wantedLogStart(snapshot, job, outdatedCommits)
		if slowest, hasActiveGroup := slowestGroups[job.Name()]; hasActiveGroup {
			start = m.limitToGroup(start, job, slowest)
		}
		imports[i] = cluster.Import{
			Ref: job.Target, MirrorSource: job.MirrorSource, ExpectedEnd: job.Stored.TargetEnd, NewLogStart: start,
		}
	}
	for i, result := range m.env.pair.Target.Import(ctx, imports) {
		if isLastingImportError(result.Err) {
			m.env.findings.Add(assess.Error, due[i].Name().String(), "its log start offset cannot be set: %v", result.Err)
		}
	}
	return ctx.Err()
}

// lowestOutdatedCommits returns, for each partition, the lowest commit on the target that is behind the same group's
// commit on the source. For example, Kafka Streams commits offset 50 on the source, and deletes the records below it,
// while the target still has the commit 30. After a failover the group would resume at 30, so the mirror must keep 30
// to 49 until the commit 50 is copied.
func lowestOutdatedCommits(snapshot *observe.Snapshot) map[cluster.Partition]int64 {
	lowest := map[cluster.Partition]int64{}
	for _, group := range snapshot.Groups {
		for _, offset := range group.Offsets {
			onSource, onTarget := offset.Source.At, offset.Target.At // -1 if that side has no commit
			if group.ActiveOnTarget() || onTarget < 0 || onTarget >= onSource {
				continue
			}
			if other, exists := lowest[offset.Partition]; !exists || onTarget < other {
				lowest[offset.Partition] = onTarget
			}
		}
	}
	return lowest
}

// noLossBeforeLogStart reports whether the source is known not to have lost the records before its log start offset.
func noLossBeforeLogStart(snapshot *observe.Snapshot, job *copier.Job) bool {
	return snapshot.Partition(job.Name()).FirstRecordsLost.Absent()
}

// wantedLogStart returns the source's log start offset, but not beyond the mirror's end, nor beyond an outdated commit.
// If the target's disk is full, it ignores that commit, because the newer one cannot be copied until records are deleted.
func wantedLogStart(snapshot *observe.Snapshot, job *copier.Job, outdatedCommits map[cluster.Partition]int64) int64 {
	start := min(snapshot.Partition(job.Name()).SourceBounds.Value.Start, job.Stored.TargetEnd)
	commit, exists := outdatedCommits[job.Name()]
	if !exists || job.TargetFull() {
		return start
	}
	return min(start, max(commit, job.Stored.FirstPossibleOffset())) // there is nothing to keep before the first record
}

// activeGroup is a group that is active on the target, with its commit in one partition.
type activeGroup struct {
	name   string
	commit int64
}

// slowestActiveGroups returns the active group with the lowest commit in each partition, even if its group is not being copied.
// allKnown is false if the listing or any group could not be read.
func (m mirrorKeeper) slowestActiveGroups(
	ctx context.Context, snapshot *observe.Snapshot,
) (slowest map[cluster.Partition]activeGroup, allKnown bool, err error) {
	groups, listing, err := m.env.observer.TargetGroups(ctx, snapshot)
	if readErr := listing.Value.OffsetsTopicErr; readErr != nil {
		m.env.findings.Add(assess.Warning, assess.GroupsSubject,
			"%s cannot be read on the target, so groups without members may be missed there: %v",
			observe.OffsetsTopic, readErr)
	}
	slowest = map[cluster.Partition]activeGroup{}
	allKnown = listing.Known()
	for _, group := range groups {
		allKnown = allKnown && group.Known()
		if !group.Known() && !cluster.IsTemporary(group.Err) {
			message := "no mirror deletes records, because " + group.Err.Error()
			finding := assess.Finding{Severity: assess.Error, Subject: group.Subject(), Message: message}
			m.env.findings.PutLabeled("unknown on target", finding) // replaces the group's earlier finding with this label
		}
		if !group.ActiveOnTarget() {
			continue
		}
		for _, offset := range group.Offsets {
			if other, exists := slowest[offset.Partition]; !exists || offset.Target.At < other.commit {
				slowest[offset.Partition] = activeGroup{group.Name, offset.Target.At}
			}
		}
	}
	return slowest, allKnown, err
}

// limitToGroup lowers a new log start offset to the first record that a group has yet to read, and warns if it does.
// If the mirror's records begin at 100, a group whose commit is 30 goes on at 100.
func (m mirrorKeeper) limitToGroup(start int64, job *copier.Job, slowest activeGroup) int64 {
	firstUnread := max(slowest.commit, job.Stored.FirstPossibleOffset())
	if firstUnread >= start {
		return start
	}
	m.env.findings.Add(assess.Warning, observe.GroupSubjectPrefix+slowest.name,
		"it is active on the target, which keeps the records of %s that it has yet to read", job.Target.Topic)
	return firstUnread
}
