package observe

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file estimates how long a topic's producers usually pause between two records. The finish command needs that to
// tell producers that have stopped from those that write only now and then; see assess.QuietRule.

const (
	// maxProbes is the number of timestamps for which LongestPauses looks up the next record.
	maxProbes = 120
	// probingTimeout ends the lookups early, so that they do not delay the finish command over a slow link.
	probingTimeout = 3 * time.Second
)

// LongestPauses returns the longest pause in each source topic that is not promoted yet, judged by the records' timestamps.
//
// It walks backwards through a window of time in equal steps, and asks ListOffsets for the first record from each time
// on. So its cost does not depend on the number of records. A topic is omitted if the window has only one burst of
// records, because its pauses are then unknown.
func (o *Observer) LongestPauses(ctx context.Context, snapshot *Snapshot, window time.Duration) map[string]time.Duration {
	stepMs := max(1, window.Milliseconds()/maxProbes)
	probeAt := o.windowEnds(ctx, snapshot, window)
	walks := map[*Topic]*pauseWalk{}
	beganAt := time.Now()
	for probe := 0; probe < maxProbes && time.Since(beganAt) < probingTimeout; probe++ {
		for topic := range probeAt {
			probeAt[topic] = max(0, probeAt[topic]-stepMs)
		}
		for topic, timestamps := range o.nextTimestamps(ctx, probeAt) {
			next := slices.Min(timestamps)
			if walks[topic] == nil {
				walks[topic] = &pauseWalk{latest: next, earliest: next}
			}
			walks[topic].add(probeAt[topic], next)
		}
	}
	pauses := map[string]time.Duration{}
	for topic, walk := range walks {
		oneBurst := walk.latest-walk.earliest < 2*stepMs
		if !oneBurst {
			pauses[topic.Name] = time.Duration(walk.longest) * time.Millisecond
		}
	}
	return pauses
}

// windowEnds returns the timestamp at which each topic's window ends: now, or at the topic's last record if it has no
// recent one. It omits the topics without records.
func (o *Observer) windowEnds(ctx context.Context, snapshot *Snapshot, window time.Duration) map[*Topic]int64 {
	now := time.Now().UnixMilli()
	starts := map[*Topic]int64{}
	for _, topic := range snapshot.Topics {
		if !topic.Promoted() {
			starts[topic] = now - window.Milliseconds()
		}
	}
	recent := o.nextTimestamps(ctx, starts)
	ends := map[*Topic]int64{}
	idle := map[*Topic]int64{}
	for topic := range starts {
		// The window ends now only if it then holds a record. If the producer's clock is ahead, all the records that
		// were found may be later than now.
		if len(recent[topic]) > 0 && slices.Min(recent[topic]) <= now {
			ends[topic] = now
		} else {
			idle[topic] = cluster.MaxTimestamp // makes ListOffsets find the record with the largest timestamp
		}
	}
	for topic, last := range o.nextTimestamps(ctx, idle) {
		ends[topic] = slices.Max(last)
	}
	return ends
}

// pauseWalk follows a topic's timestamps backwards. Times are Unix milliseconds.
type pauseWalk struct {
	latest, earliest int64 // the highest and the lowest timestamp of the records found so far
	empty            int64 // the length of the stretch just before earliest that is known to have no record
	longest          int64 // the longest pause so far
}

// add takes the result of one lookup: next is the timestamp of the first record at or after probedAt. If the lookups at
// 890, 880 and so on down to 610 all find the record at 900, the empty stretch grows to 290. It counts as a pause only once
// an earlier record is found, because the topic may simply begin at 900.
func (w *pauseWalk) add(probedAt, next int64) {
	if next < w.earliest {
		w.longest = max(w.longest, w.empty)
		w.earliest = next
	}
	w.empty = w.earliest - probedAt
}

// nextTimestamps looks up each topic's time in all its non-empty partitions. It returns the timestamp of the next record
// in each partition that has one, and ignores the lookups that fail.
func (o *Observer) nextTimestamps(ctx context.Context, at map[*Topic]int64) map[*Topic][]int64 {
	var (
		lookups []cluster.Lookup
		topics  []*Topic
	)
	for topic, timestamp := range at {
		for _, partition := range topic.Partitions {
			if partition.SourceBounds.Value.Start < partition.SourceBounds.Value.End {
				lookups = append(lookups, cluster.Lookup{Partition: partition.Name, Timestamp: timestamp})
				topics = append(topics, topic)
			}
		}
	}
	found := map[*Topic][]int64{}
	for i, listed := range o.source.ListOffsets(ctx, lookups, cluster.Uncommitted) {
		if listed.Err == nil && listed.Offset >= 0 {
			found[topics[i]] = append(found[topics[i]], listed.Timestamp)
		}
	}
	return found
}
