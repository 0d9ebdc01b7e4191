package observe

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

const (
	// gapProbes is the number of times in the window for which Gaps looks up the next record.
	gapProbes = 120
	// gapBudget ends the lookups early, so that they do not delay a switch over a slow link.
	gapBudget = 3 * time.Second
)

// Gaps returns the longest time between two records of each mirror's source, by their timestamps,
// in a window that ends now or else at the last record. It looks up the first record after many
// times, so its cost does not depend on the number of records. A gap is unknown, and omitted, if the
// window has only one burst of records.
func (o *Observer) Gaps(ctx context.Context, s *Snapshot, window time.Duration) map[string]time.Duration {
	now, step := time.Now().UnixMilli(), max(1, window.Milliseconds()/gapProbes)
	ends := map[*Topic]int64{} // of the windows
	for _, t := range s.Topics {
		if !t.Promoted() {
			ends[t] = now - window.Milliseconds()
		}
	}
	idle := map[*Topic]int64{}
	recent := o.timestamps(ctx, ends)
	for t := range ends {
		if ends[t] = now; len(recent[t]) == 0 || slices.Min(recent[t]) > now { // the producer's clock may be wrong
			idle[t] = cluster.MaxTimestamp
		}
	}
	last := o.timestamps(ctx, idle)
	for t := range idle {
		if delete(ends, t); len(last[t]) > 0 {
			ends[t] = slices.Max(last[t])
		}
	}
	walks := map[*Topic]*gapWalk{}
	for probe, began := 0, time.Now(); probe < gapProbes && time.Since(began) < gapBudget; probe++ {
		for t := range ends {
			ends[t] = max(0, ends[t]-step)
		}
		for t, found := range o.timestamps(ctx, ends) {
			if walks[t] == nil {
				walks[t] = &gapWalk{last: slices.Min(found), next: slices.Min(found)}
			}
			walks[t].add(ends[t], slices.Min(found))
		}
	}
	gaps := map[string]time.Duration{}
	for t, w := range walks {
		if w.last-w.next >= 2*step {
			gaps[t.Name] = time.Duration(w.longest) * time.Millisecond
		}
	}
	return gaps
}

// gapWalk follows a topic's timestamps backwards. Times are Unix milliseconds.
type gapWalk struct {
	last, next int64 // the latest and the earliest record that were found
	empty      int64 // the time before next that is known to have no record
	longest    int64
}

// add takes the timestamp of the first record from a time on. A gap counts once a record before it is found.
func (w *gapWalk) add(at, found int64) {
	if found < w.next {
		w.longest, w.next = max(w.longest, w.empty), found
	}
	w.empty = w.next - at
}

// timestamps makes one lookup in all partitions of each topic, and returns the timestamps that it finds.
func (o *Observer) timestamps(ctx context.Context, at map[*Topic]int64) map[*Topic][]int64 {
	var (
		lookups []cluster.Lookup
		topics  []*Topic
	)
	for t, timestamp := range at {
		for _, p := range t.Partitions {
			if p.Source.Value.Start < p.Source.Value.End {
				lookups, topics = append(lookups, cluster.Lookup{Partition: p.Name, Timestamp: timestamp}), append(topics, t)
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
