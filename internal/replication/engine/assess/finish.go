package assess

import (
	"strconv"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file has the problems that only matter to finishing a topic.

// retention adds the limits that would delete records once they apply to the copy. Kafka deletes only
// whole segments, so it keeps up to one more than its limits say. Iggy can also need more bytes.
func (a *assessor) retention(t *observe.Topic, v *Topic) {
	if t.Usage.Reason == nil && !t.Usage.Present() {
		return
	}
	c, u := t.Configs.Value.Configs, t.Usage.Value
	raise := func(config string, to int64) {
		if v.Limits == nil {
			v.Limits = cluster.Configs{}
		}
		v.Limits[config] = strconv.FormatInt(max(to, -1), 10) // a sum that overflows is no limit
	}
	const remedy = "; raise it on the source, or use --accept retention"
	switch limit, segment := c.Retention("retention.bytes"), max(0, c.Int("segment.bytes")); {
	case limit < 0:
	case !t.Usage.Known():
		raise("retention.bytes", limit+segment)
		v.add(Retention, Warning, v, "retention.bytes=%d may delete records that the source still has: %v"+remedy, limit, t.Usage.Reason)
	case u.Bytes > limit && (u.OnIggy || !a.Same || u.Bytes > segment):
		raise("retention.bytes", u.Bytes+segment)
		v.add(Retention, Warning, v, "retention.bytes=%d would delete records that the source still has, which take about %d bytes in a partition of the target"+remedy, limit, u.Bytes)
	}
	if limit := c.Retention("retention.ms"); limit >= 0 && u.UnreadAge.Milliseconds() > limit {
		raise("retention.ms", u.UnreadAge.Milliseconds()+max(0, c.Int("segment.ms")))
		v.add(Retention, Warning, v, "retention.ms=%d would delete records that the source still has, and that a group has yet to read"+remedy, limit)
	}
}

// Wait says how long the topics must have received no records before they are finished.
type Wait struct {
	// Gaps are the longest recent times between two records, by topic. Others are unknown.
	Gaps map[string]time.Duration
	// Min is the time for which every topic is watched anyway, and Max the most that one must be quiet.
	Min, Max time.Duration
}

const (
	// gapsToWait is how many times its longest gap a topic must be quiet.
	gapsToWait = 4
	// enoughGrowth is how often a topic must be seen to grow, to know its gaps without timestamps.
	enoughGrowth = 3
)

// pace is what the snapshots have shown of a topic's producers.
type pace struct {
	// end is the sum of the log end offsets. It has not changed from since to until.
	end          int64
	since, until time.Time
	grown        int
	longest      time.Duration
}

// pace adds that a topic has not been quiet for long enough to tell that its producers have stopped.
func (a *assessor) pace(t *observe.Topic, v *Topic) {
	w := a.run.Wait
	if last := a.previous[t.Name]; last != nil {
		v.pace = last.pace
	}
	var end int64
	for _, p := range t.Partitions {
		if end += p.Source.Value.End; !p.Source.Present() {
			return
		}
	}
	if w == nil || t.Finished() || end == 0 {
		return
	}
	p := &v.pace
	if p.until = a.Began; p.since.IsZero() {
		p.end, p.since = end, a.Ended
	} else if last := a.previous[t.Name].pace; end != p.end {
		*p = pace{end: end, since: a.Ended, grown: p.grown + 1, longest: max(p.longest, last.until.Sub(last.since))}
	}
	needed, why := w.Max, "the gaps between its records are unknown"
	if gap, known := w.Gaps[t.Name]; known || p.grown >= enoughGrowth {
		gap = max(gap, p.longest).Round(100 * time.Millisecond)
		needed, why = min(w.Max, gapsToWait*gap), "its records were up to "+gap.String()+" apart"
	}
	if needed > w.Min && a.Began.Sub(p.since) < needed {
		v.add(Pausing, "", v, "%s, so it must be quiet for %v", why, needed)
	}
}
