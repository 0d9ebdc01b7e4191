package traffic

import (
	"context"
	"slices"
	"sync"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/internal/scaleout"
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
type Rates struct{ RecordsIn, BytesIn, RecordsOut, BytesOut float64 }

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

// listing is what a meter has seen of a gateway in the membership. A gateway that stops loses its counts. So reports
// name it as Unknown for as long as their period includes its departure, even if it has come back.
type listing struct {
	present bool
	leftAt  int // the interval in which it last left, counted from 1; or 0
}

// noteGateways updates the listings from the current membership. The caller holds mu.
func (m *Meter) noteGateways() {
	if m.gateways == nil {
		return
	}
	now := m.gateways.Membership()
	for id, l := range m.listed {
		if _, present := now.Gateway(id); l.present && !present {
			m.listed[id] = listing{leftAt: m.intervals + 1}
		}
	}
	for _, g := range now.Gateways {
		m.listed[g.ID] = listing{true, m.listed[g.ID].leftAt}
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
	m.noteGateways()
	for id, l := range m.listed {
		if l.leftAt > 0 && m.intervals-l.leftAt < period {
			r.Unknown = append(r.Unknown, id)
		}
	}
	return r
}

// remoteShare asks another gateway for its own traffic.
const remoteShare peer.Method[Query, Report] = "traffic.Share"

// Serve lets other gateways include this one in their reports.
func (m *Meter) Serve(peers *peer.Node) {
	remoteShare.Handle(peers, func(_ context.Context, q Query) (Report, error) { return *m.own(q), nil })
}

// Report returns the sum over all active gateways. peers is nil if there are no others.
func (m *Meter) Report(ctx context.Context, peers *scaleout.Router, q Query) *Report {
	sum := m.own(q)
	if m.gateways == nil {
		return sum
	}
	members := m.gateways.Membership()
	shares := make([]Report, len(members.Gateways))
	var calls sync.WaitGroup
	for i, g := range members.Gateways {
		if g.ID == members.Self {
			continue
		}
		shares[i].Unknown = []int32{g.ID}
		if peers != nil {
			calls.Go(func() {
				if share, err := scaleout.Send(ctx, *peers, g.ID, remoteShare, q); err == nil {
					shares[i] = share
				}
			})
		}
	}
	calls.Wait()
	for i := range shares {
		sum.add(&shares[i])
	}
	slices.Sort(sum.Unknown)
	sum.Unknown = slices.Compact(sum.Unknown)
	return sum
}
