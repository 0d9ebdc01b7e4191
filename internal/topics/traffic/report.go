package traffic

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/lists"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// Query selects a report. It travels between gateways.
type Query struct {
	// Topic is the ID of the one topic to report, with its history. Zero selects all topics.
	Topic uuid.UUID
}

// Report is the recent traffic of one or several gateways. It travels between them.
type Report struct {
	// Intervals is for how long the oldest gateway has been counting.
	Intervals int
	// LastMinute omits idle topics.
	LastMinute map[uuid.UUID]Flow
	History    history
	// Unknown has the node IDs of the gateways whose share is missing, wholly or in part.
	Unknown []int32
}

// Rates is a [Flow] per second.
type Rates struct {
	RecordsIn  float64 `json:"records_in_per_second"`
	BytesIn    float64 `json:"bytes_in_per_second"`
	RecordsOut float64 `json:"records_out_per_second"`
	BytesOut   float64 `json:"bytes_out_per_second"`
}

func (f Flow) per(intervals int) Rates {
	s := float64(max(intervals, 1)) * Interval.Seconds()
	return Rates{float64(f.RecordsIn) / s, float64(f.BytesIn) / s, float64(f.RecordsOut) / s, float64(f.BytesOut) / s}
}

// Rates returns a topic's average over the last minute, or since the start if that is shorter.
func (r *Report) Rates(topic uuid.UUID) Rates {
	return r.LastMinute[topic].per(min(r.Intervals, rateIntervals))
}

// Chart returns the records per second in each interval of the history, oldest first.
func (r *Report) Chart() (in, out []float64) {
	for _, f := range slices.Backward(r.History[:min(r.Intervals, historyIntervals)]) {
		in, out = append(in, f.per(1).RecordsIn), append(out, f.per(1).RecordsOut)
	}
	return in, out
}

func (r *Report) add(share *Report) {
	r.Intervals, r.Unknown = max(r.Intervals, share.Intervals), append(r.Unknown, share.Unknown...)
	for id, f := range share.LastMinute {
		f.add(r.LastMinute[id])
		r.LastMinute[id] = f
	}
	for i, f := range share.History {
		r.History[i].add(f)
	}
}

// own returns this gateway's share.
func (m *Meter) own(q Query) *Report {
	m.mu.Lock()
	defer m.mu.Unlock()
	r, period := &Report{Intervals: m.intervals, LastMinute: map[uuid.UUID]Flow{}}, rateIntervals
	if q.Topic == uuid.Nil {
		for id, t := range m.topics {
			if f := t.history.lastMinute(); f != (Flow{}) {
				r.LastMinute[id] = f
			}
		}
	} else {
		period = historyIntervals
		if m.topics[q.Topic] != nil {
			r.History = m.topics[q.Topic].history
			r.LastMinute[q.Topic] = r.History.lastMinute()
		}
	}
	r.Unknown = m.departed(period)
	return r
}

// remoteShare asks another gateway for its own traffic.
const remoteShare peer.Method[Query, Report] = "traffic.Share"

// Report returns the sum over all active gateways.
func (m *Meter) Report(ctx context.Context, q Query) *Report {
	total := m.own(q)
	shares, unknown := gather(ctx, m, remoteShare, q)
	for i := range shares {
		total.add(&shares[i])
	}
	total.Unknown = lists.Set(append(total.Unknown, unknown...))
	return total
}
