package assess

import (
	"strconv"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file checks whether the source's retention limits would delete records from a copy, once finish has applied them.
//
// The same limit can delete more on the target than on the source. Kafka deletes only whole segments, so the source can
// have more than its limits say. The same records can also take more bytes in Iggy, one of the gateway's stores.

const retentionRemedy = "; raise it on the source, or use --accept retention"

// checkRetention adds a problem for each limit that would delete records that the source still has. It also sets
// verdict.SafeRetention to higher limits, with which the target would keep those records.
func (a *assessor) checkRetention(topic *observe.Topic, verdict *Topic) {
	// Usage is the size and age of the copy. If nobody has tried to measure it, there is nothing to check.
	triedToMeasure := topic.Usage.Present() || topic.Usage.Err != nil
	if triedToMeasure {
		a.checkSizeLimit(topic, verdict)
		checkTimeLimit(topic, verdict)
	}
}

// checkSizeLimit checks retention.bytes. The raised limit leaves room for one more segment.
func (a *assessor) checkSizeLimit(topic *observe.Topic, verdict *Topic) {
	// usage.Bytes is the size on the target of the records that the source still has, in the largest partition.
	configs, usage := topic.SourceConfigs.Value.Effective, topic.Usage.Value
	limit := configs.Retention("retention.bytes") // -1 if it is unlimited, or the topic is only compacted
	if limit < 0 {
		return
	}
	segmentBytes := max(0, configs.Int("segment.bytes"))
	if !topic.Usage.Known() {
		verdict.raiseLimit("retention.bytes", limit+segmentBytes)
		verdict.add(RetentionTooLow, Warning,
			"retention.bytes=%d may delete records that the source still has: %v"+retentionRemedy, limit, topic.Usage.Err)
		return
	}
	// A mirror has the source's segment.bytes, and its retention never deletes the only segment. That does not help on
	// Iggy, which deletes single records.
	keptAsOnlySegment := a.Snapshot.SameOffsets && !usage.OnIggy && usage.Bytes <= segmentBytes
	if usage.Bytes > limit && !keptAsOnlySegment {
		verdict.raiseLimit("retention.bytes", usage.Bytes+segmentBytes)
		verdict.add(RetentionTooLow, Warning, "retention.bytes=%d would delete records that the source still has, "+
			"which take about %d bytes in a partition of the target"+retentionRemedy, limit, usage.Bytes)
	}
}

// checkTimeLimit checks retention.ms. It adds a problem only if that could delete records that a group has yet to read.
func checkTimeLimit(topic *observe.Topic, verdict *Topic) {
	configs := topic.SourceConfigs.Value.Effective
	limit := configs.Retention("retention.ms")
	// UnreadAge is the age of the oldest unread record, as the target counts it. If measuring has failed, it is an upper bound.
	unreadAge := topic.Usage.Value.UnreadAge.Milliseconds()
	if limit < 0 || unreadAge <= limit {
		return
	}
	segmentMillis := max(0, configs.Int("segment.ms"))
	verdict.raiseLimit("retention.ms", unreadAge+segmentMillis)
	if !topic.Usage.Known() {
		verdict.add(RetentionTooLow, Warning,
			"retention.ms=%d may delete records that a group has yet to read: %v"+retentionRemedy, limit, topic.Usage.Err)
		return
	}
	verdict.add(RetentionTooLow, Warning, "retention.ms=%d would delete records that the source still has, "+
		"and that a group has yet to read"+retentionRemedy, limit)
}

// raiseLimit sets one config in v.SafeRetention. A sum that has overflowed becomes -1, which means unlimited.
func (v *Topic) raiseLimit(config string, limit int64) {
	if v.SafeRetention == nil {
		v.SafeRetention = cluster.Configs{}
	}
	v.SafeRetention[config] = strconv.FormatInt(max(limit, -1), 10)
}
