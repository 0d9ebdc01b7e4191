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
		skippedCount, purgedCount := job.Stored.DeletedBeforeCopy, topic.Stored.PurgedCount(job.Name().Index)
		if purgedCount == skippedCount || !canJudgeSkips(snapshot, topic, job) {
			continue
		}
		// Compaction and a size limit can delete a record of any age, so with them a purge cannot be proved.
		configs := topic.SourceConfigs.Value.Effective
		deletesOnlyByAge := !configs.Compacts() && configs.Retention("retention.bytes") < 0 // -1 is no limit
		if deletesOnlyByAge && m.allGroupsHaveRead(snapshot, job.Name(), job.Stored.SkippedBelow) {
			// If the mirror was up to date a minute ago, the records that were skipped since are at most a minute old.
			// With a retention of an hour they cannot have expired, so they were purged.
			lagMs := snapshot.BeganAt.UnixMilli() - topic.Stored.RecordsAsOfMs
			retentionMs := configs.Retention("retention.ms")
			if retentionMs < 0 { // records never expire, so all skipped ones were purged
				purgedCount = skippedCount
			} else if lagMs < retentionMs {
				purgedCount += job.UnjudgedSkipCount()
			}
		}
		job.Handle(partition.SkipsJudged{}) // resets UnjudgedSkipCount, so that no offset counts twice
		if purgedCount > 0 {
			note, value := state.PurgedCountNote(job.Name().Index), strconv.FormatInt(purgedCount, 10)
			entries = append(entries, snapshot.State.EntriesToSetNote(topic.Name, note, value)...)
		}
	}
	return m.env.pair.StateLog.Append(ctx, entries...)
}

// canJudgeSkips reports whether the groups and configs are known, and the source has deleted the skipped offsets on
// purpose, by retention or on request, rather than lost them in a failure. They end at SkippedBelow. If the source's log
// now starts earlier again, they were only missing by accident.
func canJudgeSkips(snapshot *observe.Snapshot, topic *observe.Topic, job *copier.Job) bool {
	if !snapshot.AllGroupsKnown() || !topic.SourceConfigs.Known() || !deletedOnPurpose(snapshot, job) {
		return false
	}
	return snapshot.Partition(job.Name()).SourceBounds.Value.Start >= job.Stored.SkippedBelow
}

// allGroupsHaveRead reports whether every group that reads a partition has committed at least end on the source. If no
// group reads it, only an in-gateway replica says yes, because the operator of a migration must hear of the deletion.
func (m mirrorKeeper) allGroupsHaveRead(snapshot *observe.Snapshot, name cluster.Partition, end int64) bool {
	hasReader := false
	for _, group := range snapshot.Groups {
		i := slices.IndexFunc(group.Offsets, func(o observe.Offset) bool { return o.Partition == name })
		if i < 0 {
			continue
		}
		if group.Offsets[i].Source.At < end {
			return false
		}
		hasReader = true
	}
	return hasReader || m.env.pair.Options.InGateway()
}
