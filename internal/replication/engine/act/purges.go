package act

import (
	"context"
	"slices"
	"strconv"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// A job skips the offsets that the source has deleted before they could be copied. The verdict reports them as lost,
// unless they were purged: an application has deleted them after every group had read them, as Kafka Streams does in
// its repartition topics. This file tells the two cases apart.

// storePurgedCounts judges the offsets that each job has skipped since the last judgment, and stores the partition's total
// of purged offsets. If a job has skipped 100 in all, and 70 were purged, the verdict reports 30 as lost.
func (m mirrorKeeper) storePurgedCounts(ctx context.Context, snapshot *observe.Snapshot, jobs []*copier.Job) error {
	var entries []state.Entry
	for _, job := range jobs {
		topic := snapshot.Topic(job.Source.Topic)
		allSkipsArePurges := topic.Stored.PurgedCount(job.Name().Index) == job.Stored.DeletedBeforeCopy
		if allSkipsArePurges || !canJudgeSkips(snapshot, topic, job) {
			continue
		}
		purgedCount := m.totalPurgedCount(snapshot, topic, job)
		job.Handle(partition.SkipsJudged{}) // resets UnjudgedSkipCount, so that no offset counts twice
		if purgedCount > 0 {
			note, value := state.PurgedCountNote(job.Name().Index), strconv.FormatInt(purgedCount, 10)
			entries = append(entries, snapshot.State.EntriesToSetNote(topic.Name, note, value)...)
		}
	}
	return m.env.pair.StateLog.Append(ctx, entries...)
}

// canJudgeSkips reports whether the groups and configs are known, and the source has deleted the skipped offsets rather
// than lost them in a failure. The job has skipped up to the offset SkippedBelow. If the source's log now starts before
// that, some of the records have come back, so nobody had deleted them.
func canJudgeSkips(snapshot *observe.Snapshot, topic *observe.Topic, job *copier.Job) bool {
	if !snapshot.AllGroupsKnown() || !topic.SourceConfigs.Known() || !noLossBeforeLogStart(snapshot, job) {
		return false
	}
	sourceLogStart := snapshot.Partition(job.Name()).SourceBounds.Value.Start
	return sourceLogStart >= job.Stored.SkippedBelow
}

// totalPurgedCount returns how many of a job's skipped offsets are known to have been purged. Compaction and a size limit
// can delete a record of any age, so with them no further purge can be proved.
func (m mirrorKeeper) totalPurgedCount(snapshot *observe.Snapshot, topic *observe.Topic, job *copier.Job) int64 {
	storedCount := topic.Stored.PurgedCount(job.Name().Index)
	configs := topic.SourceConfigs.Value.Effective
	hasSizeLimit := configs.Retention("retention.bytes") >= 0
	if configs.Compacts() || hasSizeLimit || !m.allGroupsHaveRead(snapshot, job.Name(), job.Stored.SkippedBelow) {
		return storedCount
	}
	retentionMs := configs.Retention("retention.ms")
	if retentionMs < 0 { // records never expire, so all skipped ones were purged
		return job.Stored.DeletedBeforeCopy
	}
	// If the mirror was up to date a minute ago, the records that were skipped since are at most a minute old. With a
	// retention of an hour they cannot have expired, so they were purged.
	lagMs := snapshot.BeganAt.UnixMilli() - topic.Stored.RecordsAsOfMs
	if 0 <= lagMs && lagMs < retentionMs { // a negative lag comes from a wrong clock, and proves nothing
		return storedCount + job.UnjudgedSkipCount()
	}
	return storedCount
}

// allGroupsHaveRead reports whether every group that reads a partition has committed at least end on the source. If no
// group reads it, a replica returns true. The migrate command returns false, so that it reports a loss.
func (m mirrorKeeper) allGroupsHaveRead(snapshot *observe.Snapshot, name cluster.Partition, end int64) bool {
	hasGroup := false
	for _, group := range snapshot.Groups {
		i := slices.IndexFunc(group.Offsets, func(o observe.Offset) bool { return o.Partition == name })
		if i < 0 {
			continue
		}
		if group.Offsets[i].Source.At < end {
			return false
		}
		hasGroup = true
	}
	return hasGroup || m.env.kind.is(replica)
}
