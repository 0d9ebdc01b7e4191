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
	// gapProbes is the number of timestamps for which LongestPauses looks up the next record.
	gapProbes = 120
	// gapBudget ends the lookups early, so that they do not delay the finish command over a slow link.
	gapBudget = 3 * time.Second
)

// LongestPauses returns the longest pause in each source topic that is not promoted yet, judged by the records' timestamps.
//
// It examines a window of time. The window ends now, or at the topic's last record if the topic has no recent one. It
// walks backwards through the window in equal steps, and asks ListOffsets for the first record from each time on. So
// its cost does not depend on the number of records. A topic is omitted if the window has only one burst of records,
// because its pauses are then unknown.
func (o *Observer) LongestPauses(ctx context.Context, s *Snapshot, window time.Duration) map[string]time.Duration {
	step := max(1, window.Milliseconds()/gapProbes)
	probeAt := o.windowEnds(ctx, s, window) // begins at the end of each topic's window, and moves back
	walks := map[*Topic]*gapWalk{}
	began := time.Now()
	for probe := 0; probe < gapProbes && time.Since(began) < gapBudget; probe++ {
		for t := range probeAt {
			probeAt[t] = max(0, probeAt[t]-step)
		}
		for t, found := range o.timestamps(ctx, probeAt) {
			first := slices.Min(found) // the earliest among the topic's partitions
			if walks[t] == nil {
				walks[t] = &gapWalk{latest: first, earliest: first}
			}
			walks[t].add(probeAt[t], first)
		}
	}
	gaps := map[string]time.Duration{}
	for t, w := range walks {
		if w.latest-w.earliest >= 2*step { // records that are closer together count as one burst
			gaps[t.Name] = time.Duration(w.longest) * time.Millisecond
		}
	}
	return gaps
}

// windowEnds returns the timestamp at which each topic's window ends. It omits the topics without records.
func (o *Observer) windowEnds(ctx context.Context, s *Snapshot, window time.Duration) map[*Topic]int64 {
	now := time.Now().UnixMilli()
	starts := map[*Topic]int64{}
	for _, t := range s.Topics {
		if !t.Promoted() {
			starts[t] = now - window.Milliseconds()
		}
	}
	recent := o.timestamps(ctx, starts)
	ends := map[*Topic]int64{}
	idle := map[*Topic]int64{}
	for t := range starts {
		// The window ends now only if it then holds a record. If the producer's clock is ahead, all the records that
		// were found may be later than now.
		if len(recent[t]) > 0 && slices.Min(recent[t]) <= now {
			ends[t] = now
		} else {
			idle[t] = cluster.MaxTimestamp // makes ListOffsets find the record with the largest timestamp
		}
	}
	for t, last := range o.timestamps(ctx, idle) {
		ends[t] = slices.Max(last)
	}
	return ends
}

// gapWalk follows a topic's timestamps backwards. Times are Unix milliseconds.
type gapWalk struct {
	latest, earliest int64 // the highest and the lowest timestamp of the records found so far
	empty            int64 // the length of the stretch just before earliest that is known to have no record
	longest          int64 // the longest pause so far
}

// add takes the result of one lookup: found is the timestamp of the first record at or after the time at. If that is
// the same record as before, the empty stretch before it has grown. The stretch counts as a pause only once an earlier
// record is found, because the topic may simply begin there.
func (w *gapWalk) add(at, found int64) {
	if found < w.earliest {
		w.longest = max(w.longest, w.empty)
		w.earliest = found
	}
	w.empty = w.earliest - at
}

// timestamps looks up the given time in every non-empty partition of each topic. It returns the timestamps of the
// records that ListOffsets finds, and ignores the lookups that fail.
func (o *Observer) timestamps(ctx context.Context, at map[*Topic]int64) map[*Topic][]int64 {
	var (
		lookups []cluster.Lookup
		topics  []*Topic
	)
	for t, timestamp := range at {
		for _, p := range t.Partitions {
			if p.SourceBounds.Value.Start < p.SourceBounds.Value.End {
				lookups = append(lookups, cluster.Lookup{Partition: p.Name, Timestamp: timestamp})
				topics = append(topics, t)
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
