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
	started bool  // it is based on at least one snapshot
	endSum  int64 // the sum of the topic's log end offsets on the source
	// quietSince is the end of the first snapshot that had this endSum. quietFor is the time from then until the latest
	// snapshot began, or zero if there has been no later one.
	quietSince time.Time
	quietFor   time.Duration
	// growthCount is how often endSum has changed, and longestQuiet the longest quietFor that such a change has ended.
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
	// The finish command always waits for rule.Min between two snapshots, and does not finish a topic that has grown
	// between them. So only a longer quiet time has to be checked here.
	if needed > rule.Min && verdict.activity.quietFor < needed {
		verdict.add(MaybePausing, silent, "%s, so it must be quiet for %v", why, needed)
	}
}

// after returns the new activity, given a snapshot in which the topic's log end offsets add up to endSum.
func (last activity) after(snapshot *observe.Snapshot, endSum int64) activity {
	switch {
	case !last.started:
		return activity{started: true, endSum: endSum, quietSince: snapshot.EndedAt}
	case endSum != last.endSum:
		return activity{
			started: true, endSum: endSum, quietSince: snapshot.EndedAt,
			growthCount: last.growthCount + 1, longestQuiet: max(last.longestQuiet, last.quietFor),
		}
	}
	last.quietFor = snapshot.BeganAt.Sub(last.quietSince)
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
