package assess

import (
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file checks, before a topic is finished, whether its producers have really stopped or are only between two records.

// QuietRule says how long the topics must have received no records before they are finished.
type QuietRule struct {
	// LongestPauses has the longest recent time between two records of each topic for which that is known.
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
	// endSum is the sum of the topic's log end offsets on the source. It was the same from quietSince until checkedAt.
	// After it has changed, checkedAt is zero until the next snapshot.
	endSum                int64
	quietSince, checkedAt time.Time
	// growthCount is how often endSum has changed, and longestQuiet the longest time between two changes.
	growthCount  int
	longestQuiet time.Duration
}

// checkProducersQuiet adds a problem if a topic has not been quiet for long enough to show that its producers have
// stopped. They may only be pausing, so the time must be well above the usual pause between their records.
func (a *assessor) checkProducersQuiet(topic *observe.Topic, verdict *Topic) {
	if previous := a.previousTopics[topic.Name]; previous != nil {
		verdict.activity = previous.activity
	}
	var endSum int64
	for _, partition := range topic.Partitions {
		if !partition.SourceBounds.Present() {
			return
		}
		endSum += partition.SourceBounds.Value.End
	}
	rule := a.run.QuietRule // nil unless the run waits for the producers to stop
	neverHadRecords := endSum == 0
	if rule == nil || topic.Finished() || neverHadRecords {
		return
	}
	verdict.activity = verdict.activity.after(a.Snapshot, endSum)
	needed, why := rule.neededQuiet(topic.Name, verdict.activity)
	quietFor := a.Snapshot.BeganAt.Sub(verdict.activity.quietSince)
	// The finish command always waits for rule.Min between two snapshots, and does not finish a topic that has grown
	// between them. So only a longer quiet time has to be checked here.
	if needed > rule.Min && quietFor < needed {
		verdict.add(MaybePausing, silent, "%s, so it must be quiet for %v", why, needed)
	}
}

// after returns the new activity, given a snapshot in which the topic's log end offsets add up to endSum.
func (last activity) after(snapshot *observe.Snapshot, endSum int64) activity {
	switch {
	case last.quietSince.IsZero(): // the first snapshot
		return activity{endSum: endSum, quietSince: snapshot.EndedAt, checkedAt: snapshot.BeganAt}
	case endSum != last.endSum: // if it changed in the last snapshot too, checkedAt is zero, and longestQuiet stays
		return activity{endSum: endSum, quietSince: snapshot.EndedAt, growthCount: last.growthCount + 1,
			longestQuiet: max(last.longestQuiet, last.checkedAt.Sub(last.quietSince))}
	}
	last.checkedAt = snapshot.BeganAt
	return last
}

// neededQuiet returns how long a topic must be quiet, and why.
func (r *QuietRule) neededQuiet(topic string, seen activity) (quiet time.Duration, why string) {
	pause, known := r.LongestPauses[topic]
	if !known && seen.growthCount < enoughGrowth {
		return r.Max, "the gaps between its records are unknown"
	}
	pause = max(pause, seen.longestQuiet).Round(100 * time.Millisecond)
	return min(r.Max, pausesToWait*pause), "its records were up to " + pause.String() + " apart"
}
