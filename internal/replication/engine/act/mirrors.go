package act

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the upkeep that only mirrors need. A mirror has no retention of its own, so the run deletes its records
// when the source has deleted them. The run also raises the mirror's leader epoch, and keeps the state small.
// Run.refresh calls raiseLeaderEpochs and maintain in each review.
//
// Both kinds of change are sent to the target as an import request without records.

// mirrorKeeper keeps mirrors like their sources in everything but records, commits and configs.
type mirrorKeeper struct{ *setup }

// maintain moves the log start offsets of the mirrors, and decides whether records that were never copied are a loss.
// It then drops what the state no longer needs. settingsDue is true only every few intervals, and only then does
// maintain look for deleted groups.
func (m mirrorKeeper) maintain(ctx context.Context, s *observe.Snapshot, jobs []*copier.Job, settingsDue bool) error {
	if err := m.followStarts(ctx, s, jobs); err != nil {
		return err
	}
	if err := m.pair.StateLog.Append(ctx, m.excusePurges(s, jobs)...); err != nil {
		return err
	}
	if settingsDue {
		if err := m.forgetGroups(ctx, s); err != nil {
			return err
		}
	}
	err := m.pair.StateLog.DeleteOldEntries(ctx)
	if err != nil && !EndsRun(ctx, err) { // the error is not fatal, so the run goes on with a long state topic
		m.findings.Add(assess.Warning, m.pair.Options.StateTopic, "it grows, because it cannot be trimmed: %v", cluster.WithPermissionHint(err, "DELETE on the topic"))
		return nil
	}
	return err
}

// raiseLeaderEpochs keeps each mirror's leader epoch above its source's, which rises when a source gateway restarts. A
// consumer remembers the epoch of the last record that it has read. If it switched to a target that does not know that
// epoch, it could take the log for truncated, and rewind.
func (m mirrorKeeper) raiseLeaderEpochs(ctx context.Context, s *observe.Snapshot) {
	var imports []cluster.Import
	for _, t := range s.Topics {
		if !s.SameOffsets || !isLiveCopy(t) { // it is no mirror, or no longer follows its source
			continue
		}
		for _, p := range t.Partitions { // the target's epochs can differ between partitions
			epoch := t.Source.Value.LeaderEpochs[p.Name.Index]
			if p.TargetBounds.Present() && epoch >= t.Target.Value.LeaderEpochs[p.Name.Index] {
				imports = append(imports, cluster.Import{Ref: p.TargetRef(), MirrorSource: t.MirrorSource, SourceEpoch: epoch})
			}
		}
	}
	for i, got := range m.pair.Target.Import(ctx, imports) {
		if importRefused(got.Err) && ctx.Err() == nil {
			m.findings.Add(assess.Warning, imports[i].Topic, "its leader epoch cannot be raised, so consumers that store the source's may rewind: %v", got.Err)
		}
	}
}

// importRefused reports whether an import without records has failed in a way that the next review will not repair.
func importRefused(err error) bool {
	// OFFSET_OUT_OF_RANGE only says that the mirror ends elsewhere than the import has expected.
	return err != nil && !cluster.IsTemporary(err) && !errors.Is(err, kerr.OffsetOutOfRange)
}

// outdatedCommits returns, for each partition, the lowest commit on the target that is behind the same group's commit
// on the source. The mirror must keep the records from that offset on.
//
// For example, Kafka Streams commits offset 50 on the source, and deletes the records below it. The target still has
// the commit 30. After a failover the group would resume at 30, so the mirror keeps 30 to 49 until the commit 50 is
// copied.
func outdatedCommits(s *observe.Snapshot) map[cluster.Partition]int64 {
	lowest := map[cluster.Partition]int64{}
	for _, g := range s.Groups {
		for _, o := range g.Offsets {
			if g.ActiveOnTarget() || o.Target.At < 0 || o.Target.At >= o.Source.At {
				continue
			}
			if other, exists := lowest[o.Partition]; !exists || o.Target.At < other {
				lowest[o.Partition] = o.Target.At
			}
		}
	}
	return lowest
}

// followStarts raises the log start offset of each mirror to that of its source, and so deletes the records that the
// source has deleted. It keeps the records that a group on the target has yet to read. It also keeps those that the
// source may have lost by accident, because the mirror then has the only copy.
func (m mirrorKeeper) followStarts(ctx context.Context, s *observe.Snapshot, jobs []*copier.Job) error {
	outdated := outdatedCommits(s)
	jobs = slices.DeleteFunc(slices.Clone(jobs), func(j *copier.Job) bool {
		healthy := j.CheckedAndRunning()
		mirrorStart := j.Stored.TargetStart
		hasRecordsToDelete := healthy && deletedOnPurpose(s, j) && nextStart(s, j, outdated) > mirrorStart
		return !hasRecordsToDelete
	})
	if len(jobs) == 0 {
		return nil
	}
	readers, known, err := m.slowestReaders(ctx, s)
	if !known {
		return err
	}
	imports := make([]cluster.Import, len(jobs))
	for i, j := range jobs {
		start := nextStart(s, j, outdated)
		reader, hasReader := readers[j.Name()] // the active group with the lowest commit in this partition
		// The mirror has no record below FirstPossibleOffset, so a group with a lower commit will read from there.
		firstUnread := max(reader.offset, j.Stored.FirstPossibleOffset())
		if hasReader && firstUnread < start {
			start = firstUnread
			m.findings.Add(assess.Warning, observe.GroupSubjectPrefix+reader.group, "it is active on the target, which keeps the records of %s that it has yet to read", j.Target.Topic)
		}
		imports[i] = cluster.Import{Ref: j.Target, MirrorSource: j.MirrorSource, ExpectedEnd: j.Stored.TargetEnd, NewLogStart: start}
	}
	for i, got := range m.pair.Target.Import(ctx, imports) {
		if importRefused(got.Err) {
			m.findings.Add(assess.Error, jobs[i].Name().String(), "its log start offset cannot be set: %v", got.Err)
		}
	}
	return ctx.Err()
}

// nextStart returns the log start offset that a mirror should have if no group is active on the target. That is the
// source's log start offset, but not beyond the mirror's end, nor beyond an outdated commit.
func nextStart(s *observe.Snapshot, j *copier.Job, outdated map[cluster.Partition]int64) int64 {
	start := min(s.Partition(j.Name()).SourceBounds.Value.Start, j.Stored.TargetEnd)
	commit, exists := outdated[j.Name()]
	// On a full disk, the newer commit cannot be copied until records are deleted, so the deletion must not wait for it.
	if !exists || j.TargetFull() {
		return start
	}
	return min(start, max(commit, j.Stored.FirstPossibleOffset()))
}

// deletedOnPurpose reports whether the source is known not to have lost the records before its log start offset.
func deletedOnPurpose(s *observe.Snapshot, j *copier.Job) bool {
	return s.Partition(j.Name()).FirstRecordsLost.Absent()
}

// excusePurges decides whether the offsets that the source has deleted before they were copied are a loss. They are not
// if an application has purged them: it has deleted them after every group had read them, as Kafka Streams does in its
// repartition topics. Such offsets are excused, which means that the verdict does not report them. excusePurges returns
// the entries that store how many excused offsets each partition has.
func (m mirrorKeeper) excusePurges(s *observe.Snapshot, jobs []*copier.Job) (entries []state.Entry) {
	for _, j := range jobs {
		name := j.Name()
		t := s.Topic(j.Source.Topic)
		// Both are counts of offsets over the whole life of the copy. If they are equal, nothing is left to decide.
		neverCopied, excused := j.Stored.DeletedBeforeCopy, t.Stored.PurgedCount(name.Index)
		if excused == neverCopied || !s.AllGroupsKnown() || !t.SourceConfigs.Known() {
			continue
		}
		// skippedTo is the log start offset that the source had when the copy last skipped deleted offsets. A deletion
		// is final, so if the source's log now starts earlier again, those records were missing by accident.
		skippedTo := j.Stored.SkippedBelow
		if !deletedOnPurpose(s, j) || s.Partition(name).SourceBounds.Value.Start < skippedTo {
			continue
		}
		// It was a purge only if neither compaction nor retention can have deleted the records. Compaction and a size
		// limit can delete a record of any age, so only a topic without them qualifies. A negative retention is no
		// limit.
		configs := t.SourceConfigs.Value.Effective
		onlyTimeLimit := !configs.Compacts() && configs.Retention("retention.bytes") < 0
		if onlyTimeLimit && m.allHaveRead(s, name, skippedTo) {
			retentionMs := configs.Retention("retention.ms")
			lastCompleteMs := t.Stored.RecordsAsOfMs
			lagMs := s.BeganAt.UnixMilli() - lastCompleteMs // no record that was skipped since is older than this
			if retentionMs < 0 {                            // records never expire, so all were purged
				excused = neverCopied
			} else if lagMs < retentionMs { // the latest skipped records were too young to expire
				excused += j.UnjudgedSkipCount()
			}
		}
		j.Handle(partition.SkipsJudged{})
		if excused > 0 {
			entries = append(entries, s.State.EntriesToSetNote(t.Name, state.PurgedCountNote(name.Index), strconv.FormatInt(excused, 10))...)
		}
	}
	return entries
}

// allHaveRead reports whether every group that reads a partition has committed at least the given offset on the source.
//
// If no group reads the partition, the result depends on the run. It is true in an in-gateway replica. It is false in the
// migrate command, whose operator must be told that records were deleted before they could be copied.
func (m mirrorKeeper) allHaveRead(s *observe.Snapshot, name cluster.Partition, offset int64) bool {
	read := m.pair.Options.InGateway()
	for _, g := range s.Groups {
		i := slices.IndexFunc(g.Offsets, func(o observe.Offset) bool { return o.Partition == name })
		if i < 0 {
			continue
		}
		if g.Offsets[i].Source.At < offset {
			return false
		}
		read = true
	}
	return read
}

// reader is a group that is active on the target, with its commit in one partition.
type reader struct {
	group  string
	offset int64
}

// slowestReaders returns, for each partition, the active group with the lowest commit on the target. It includes the
// groups that are not selected for copying. known is false if any group cannot be read, and the caller must then delete
// nothing.
func (m mirrorKeeper) slowestReaders(ctx context.Context, s *observe.Snapshot) (slowest map[cluster.Partition]reader, known bool, err error) {
	groups, listing, err := m.observer.TargetGroups(ctx, s)
	// listing is a fact that says whether the target's groups could be listed. Groups without members may show only in
	// __consumer_offsets, which may be unreadable.
	if err := listing.Value.OffsetsTopicErr; err != nil {
		m.findings.Add(assess.Warning, assess.GroupsSubject, "%s cannot be read on the target, so groups without members may be missed there: %v", observe.OffsetsTopic, err)
	}
	slowest = map[cluster.Partition]reader{}
	known = listing.Known()
	for _, g := range groups {
		known = known && g.Known()
		if !g.Known() && !cluster.IsTemporary(g.Err) {
			m.findings.PutLabeled("reader", assess.Finding{Severity: assess.Error, Subject: g.Subject(), Message: "no mirror deletes records, because " + g.Err.Error()})
		}
		if !g.ActiveOnTarget() {
			continue
		}
		for _, o := range g.Offsets {
			if other, exists := slowest[o.Partition]; !exists || o.Target.At < other.offset {
				slowest[o.Partition] = reader{g.Name, o.Target.At}
			}
		}
	}
	return slowest, known, err
}

// forgetGroups drops the groups that neither side has from the state. A group that is gone only from the source
// stays: without the state, its copied offsets would look like those of a group that has switched to the target.
func (m mirrorKeeper) forgetGroups(ctx context.Context, s *observe.Snapshot) error {
	// Of the groups in the state, take away the groups that the source still has (s.Groups), and drop those of the rest
	// that the target lacks too.
	gone := s.State.EntriesToForgetGroups()
	for _, g := range s.Groups {
		delete(gone, g.Name)
	}
	if len(gone) == 0 {
		return nil
	}
	names, err := m.observer.AbsentOnTarget(ctx, s, slices.Collect(maps.Keys(gone)))
	if err != nil {
		return err
	}
	var entries []state.Entry
	for _, name := range names {
		entries = append(entries, gone[name]...)
	}
	return m.pair.StateLog.Append(ctx, entries...)
}
