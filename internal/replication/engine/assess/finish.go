package assess

import (
	"strconv"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file has two checks that matter only when a topic is about to be finished. assessTopic (topics.go) calls both.
// checkRetention asks whether the source's retention limits, once they apply to the copy, would delete records.
// checkProducersQuiet asks whether the producers have really stopped, or are only between two records.

const retentionRemedy = "; raise it on the source, or use --accept retention"

// checkRetention adds a problem for each retention limit that would make the finished copy delete records that the
// source still has. It also sets v.SafeRetention to higher limits with which the target would keep those records.
//
// The same limit can delete more on the target than on the source. Kafka deletes only whole segments, so the source can
// have more than its limits say. The same records can also take more bytes in Iggy, one of the gateway's stores.
func (a *assessor) checkRetention(t *observe.Topic, v *Topic) {
	// t.Usage is the measured size and age of the copy. Go on only if it was measured, or if measuring it has failed.
	// Otherwise either no limit could delete anything, or the snapshot did not ask for it.
	if t.Usage.Err == nil && !t.Usage.Present() {
		return
	}
	a.checkSizeLimit(t, v)
	checkTimeLimit(t, v)
}

// checkSizeLimit is the part of checkRetention for retention.bytes. The raised limit leaves room for one more segment.
func (a *assessor) checkSizeLimit(t *observe.Topic, v *Topic) {
	// usage.Bytes is what the records that the source still has take on the target, in the largest partition.
	configs, usage := t.SourceConfigs.Value.Effective, t.Usage.Value
	limit := configs.Retention("retention.bytes") // -1 if it is unlimited, or the topic is only compacted
	if limit < 0 {
		return
	}
	segment := max(0, configs.Int("segment.bytes"))
	if !t.Usage.Known() {
		v.raiseLimit("retention.bytes", limit+segment)
		v.add(RetentionTooLow, Warning, v, "retention.bytes=%d may delete records that the source still has: %v"+retentionRemedy, limit, t.Usage.Err)
		return
	}
	// A mirror has the source's segment.bytes, and its retention never deletes the only segment. That does not help on
	// Iggy, which deletes single records.
	oneSegment := a.SameOffsets && !usage.OnIggy && usage.Bytes <= segment
	if usage.Bytes > limit && !oneSegment {
		v.raiseLimit("retention.bytes", usage.Bytes+segment)
		v.add(RetentionTooLow, Warning, v, "retention.bytes=%d would delete records that the source still has, which take about %d bytes in a partition of the target"+retentionRemedy, limit, usage.Bytes)
	}
}

// checkTimeLimit is the part of checkRetention for retention.ms. It adds a problem only if the limit would delete
// records that a group has yet to read.
func checkTimeLimit(t *observe.Topic, v *Topic) {
	configs := t.SourceConfigs.Value.Effective
	limit := configs.Retention("retention.ms")
	// UnreadAge is how long the target has held the oldest such record. It is measured only on Iggy, and is otherwise
	// 0.
	unreadAge := t.Usage.Value.UnreadAge.Milliseconds()
	if limit < 0 || unreadAge <= limit {
		return
	}
	segment := max(0, configs.Int("segment.ms"))
	v.raiseLimit("retention.ms", unreadAge+segment)
	v.add(RetentionTooLow, Warning, v, "retention.ms=%d would delete records that the source still has, and that a group has yet to read"+retentionRemedy, limit)
}

// raiseLimit sets one config in t.SafeRetention. If to is negative, because the caller's sum has overflowed, the config
// becomes -1, which means unlimited.
func (t *Topic) raiseLimit(config string, to int64) {
	if t.SafeRetention == nil {
		t.SafeRetention = cluster.Configs{}
	}
	t.SafeRetention[config] = strconv.FormatInt(max(to, -1), 10)
}

// QuietRule says how long the topics must have received no records before they are finished.
type QuietRule struct {
	// LongestPauses has the longest recent time between two records of each topic. It omits the topics for which that
	// is unknown.
	LongestPauses map[string]time.Duration
	// Min is how long the finish command watches all topics for new records in any case. Max caps the quiet time that
	// is required of a topic.
	Min, Max time.Duration
}

const (
	// A topic must be quiet for pausesToWait times its longest pause. With records up to 5 s apart, that is 20 s.
	pausesToWait = 4
	// If QuietRule.LongestPauses lacks a topic, its pauses are estimated from the snapshots. That estimate is trusted
	// once they have seen the topic grow enoughGrowth times.
	enoughGrowth = 3
)

// activity is what consecutive snapshots have shown of a topic's producers. Each verdict hands it on to the next.
//
// Reading a snapshot takes from BeganAt to EndedAt. So a topic that is unchanged in two snapshots is known to be quiet
// only from the end of the first to the beginning of the second.
type activity struct {
	// end is the sum of the topic's log end offsets on the source. It was the same from quietSince until checkedAt.
	// After end has changed, checkedAt is zero until the next snapshot.
	end                   int64
	quietSince, checkedAt time.Time
	// grown is how often end has changed, and longestQuiet the longest time between two changes.
	grown        int
	longestQuiet time.Duration
}

// after returns the new activity, given a snapshot s in which the topic's log end offsets add up to end.
func (last activity) after(s *observe.Snapshot, end int64) activity {
	switch {
	case last.quietSince.IsZero(): // the first snapshot
		return activity{end: end, quietSince: s.EndedAt, checkedAt: s.BeganAt}
	case end != last.end:
		quiet := last.checkedAt.Sub(last.quietSince)
		return activity{end: end, quietSince: s.EndedAt, grown: last.grown + 1, longestQuiet: max(last.longestQuiet, quiet)}
	}
	last.checkedAt = s.BeganAt
	return last
}

// checkProducersQuiet adds a problem if a topic has not been quiet for long enough to show that its producers have
// stopped. They may only be pausing, so the time must be well above the usual pause between their records.
func (a *assessor) checkProducersQuiet(t *observe.Topic, v *Topic) {
	if last := a.previousTopics[t.Name]; last != nil {
		v.activity = last.activity
	}
	var end int64
	for _, p := range t.Partitions {
		if !p.SourceBounds.Present() {
			return
		}
		end += p.SourceBounds.Value.End
	}
	wait := a.run.QuietRule                      // nil unless the run waits for the producers to stop
	if wait == nil || t.Finished() || end == 0 { // with end == 0, it has never had a record
		return
	}
	v.activity = v.activity.after(a.Snapshot, end)
	needed, why := wait.needed(t.Name, v.activity)
	quietFor := a.BeganAt.Sub(v.activity.quietSince)
	// A quiet time of up to wait.Min needs no check here, because any new record in that time is a problem of kind
	// ProducersActive.
	if needed > wait.Min && quietFor < needed {
		// It has no severity, because it only delays the finish.
		v.add(MaybePausing, "", v, "%s, so it must be quiet for %v", why, needed)
	}
}

// needed returns how long a topic must be quiet, and why.
func (w *QuietRule) needed(topic string, seen activity) (quiet time.Duration, why string) {
	gap, known := w.LongestPauses[topic]
	if !known && seen.grown < enoughGrowth {
		return w.Max, "the gaps between its records are unknown"
	}
	gap = max(gap, seen.longestQuiet).Round(100 * time.Millisecond)
	return min(w.Max, pausesToWait*gap), "its records were up to " + gap.String() + " apart"
}
