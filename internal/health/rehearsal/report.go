package rehearsal

import (
	"fmt"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/health/rehearsal/anomaly"
)

// Verdict is the result of a rehearsal.
type Verdict string

// The verdicts.
const (
	Passed  Verdict = "passed"  // there was an interruption, then progress, and no anomaly
	Failed  Verdict = "failed"  // there is an anomaly
	Unknown Verdict = "unknown" // the rehearsal shows neither
)

const maxExamples = 3

// Report is what a rehearsal found.
type Report struct {
	Verdict Verdict `json:"verdict"`
	Reason  string  `json:"reason"`

	Topic      string `json:"topic"`
	Partitions int32  `json:"partitions"`
	// ReplicationFactor is -1 if it is the cluster's default, and the user may not see that.
	ReplicationFactor int16   `json:"replication_factor"`
	Duration          Seconds `json:"duration_seconds"`
	Counts
	Interruptions []Interruption `json:"interruptions"`
	LongestPause  Pauses         `json:"longest_pause_seconds"`
	// Complete means that the topic was read to its end. Otherwise Anomalies may lack some.
	Complete  bool      `json:"complete"`
	Anomalies []Finding `json:"anomalies"`
	// LeftBehind has "topic" or "group" if that could not be deleted.
	LeftBehind []string `json:"left_behind"`
}

// Interruption is a time in which something was broken.
type Interruption struct {
	Time  time.Time `json:"time"`
	Cause string    `json:"cause"`
	// Pause is the longest of any client.
	Pause     Seconds `json:"pause_seconds"`
	Recovered bool    `json:"recovered"`
}

// Pauses has each client's longest time without progress, in any one partition.
type Pauses struct {
	Writes       Seconds `json:"writes"`
	Transactions Seconds `json:"transactions"`
	Consumer     Seconds `json:"consumer"`
}

// Finding summarizes the anomalies of one kind.
type Finding struct {
	Kind     anomaly.Kind `json:"kind"`
	Count    int          `json:"count"`
	Examples []string     `json:"examples"`
}

// Seconds is a duration that is a number in JSON.
type Seconds float64

func seconds(d time.Duration) Seconds { return Seconds(d.Milliseconds()) / 1000 }

func (s Seconds) String() string { return fmt.Sprintf("%.1fs", float64(s)) }

// obstacles can keep a history from showing what the cluster did.
type obstacles struct {
	stalled   error // why the clients did not recover
	unread    error // why the final read is incomplete
	suspended time.Duration
}

// judge sets the anomalies and the verdict.
func (r *Report) judge(history anomaly.History, o obstacles) {
	r.Complete, r.Anomalies = o.unread == nil, []Finding{}
	for _, a := range history.Check() {
		if !r.Complete && (a.Kind == anomaly.Lost || a.Kind == anomaly.PartialTransaction) {
			continue // The records may be in the part that was not read.
		}
		i := slices.IndexFunc(r.Anomalies, func(f Finding) bool { return f.Kind == a.Kind })
		if i < 0 {
			i = len(r.Anomalies)
			r.Anomalies = append(r.Anomalies, Finding{Kind: a.Kind})
		}
		f := &r.Anomalies[i]
		f.Count++
		if f.Count <= maxExamples {
			f.Examples = append(f.Examples, a.Detail)
		}
	}
	r.Verdict = Unknown
	switch {
	case len(r.Anomalies) > 0 && o.suspended > maxSuspension:
		r.Reason = fmt.Sprintf("this command was suspended for %v, in which its producers, offsets and records may have expired", o.suspended.Round(time.Minute))
	case len(r.Anomalies) > 0:
		r.Verdict, r.Reason = Failed, "the clients observed what Kafka's guarantees rule out"
	case o.stalled != nil:
		r.Reason = fmt.Sprintf("the cluster did not recover in time: %v", o.stalled)
	case o.unread != nil:
		r.Reason = fmt.Sprintf("the topic could not be read to its end: %v", o.unread)
	case len(r.Interruptions) == 0:
		r.Reason = fmt.Sprintf("nothing was interrupted: no connection failed, no partition moved, no write waited for %v, and no fault was reported", minPause)
	case !r.Interruptions[len(r.Interruptions)-1].Recovered:
		r.Reason = "the last interruption began as the rehearsal ended"
	default:
		r.Verdict, r.Reason = Passed, "the clients recovered from every interruption, without an anomaly"
	}
}
