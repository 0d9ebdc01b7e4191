package wal

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/internal/util/fair"
)

// This file keeps producers from overloading the volume. Once bytes are written, every later write queues behind
// them, in the log and in the volume itself, and that order cannot be changed. So producers wait before they write,
// in a queue whose order is fair. Only a limited number of bytes, the window, is admitted but not yet durable. That
// includes the large appends, which bypass the log but not the volume's queue.

const (
	// The window is about what the volume stores in windowTime: 10 MB at 200 MB/s. On a slow volume, it is what the
	// volume stores in the time of windowSyncs of its fastest syncs, if that is longer.
	windowTime  = 50 * time.Millisecond
	windowSyncs = 3
	// minWindow keeps a typical network volume busy.
	minWindow = 3 << 20
	// slowWindow is the most to which slow syncs can stretch the window. It lets one commit fill while another is
	// written.
	slowWindow = 2 * maxGroup
	// headroom is what light producers may add to a full window.
	headroom = 2 << 20
	// allowance is how many bytes of each smaller size may overtake a waiting request.
	allowance = 8 << 20
	// writeLapse is how long a permit counts towards the window before its bytes are written. After that, other
	// appends may use its capacity, unless the volume has a backlog anyway.
	writeLapse = 200 * time.Millisecond
	// maxPart is the size from which the rest of a request needs another admission.
	maxPart = 1 << 20
)

// window sizes the window from the bytes that the volume has recently made durable.
type window struct {
	// completed is a sum of those bytes in which each decays exponentially, with the time constant span (see add). At a
	// steady rate, it therefore equals rate * span.
	completed float64
	updated   time.Time
	stretched int64 // a larger size for as long as syncs are slow
}

// add counts completed bytes. page has the volume's latency, which the store's heartbeat measures by syncing one page.
//
// If syncs become slow, fewer bytes complete. That shrinks the window, so that even fewer complete. To break this
// cycle, the window is stretched to what the volume stores in twice its latest latency. But a sync
// may also be slow because of the window's own bytes, so the stretch ends at slowWindow.
func (w *window) add(bytes int64, page volume.PageSyncs) {
	now := time.Now()
	span := max(windowTime, windowSyncs*page.Fastest).Seconds()
	w.completed = w.completed*math.Exp(-now.Sub(w.updated).Seconds()/span) + float64(bytes)
	w.updated = now
	w.stretched = int64(min(w.completed*2*page.Latest.Seconds()/span, slowWindow))
}

func (w *window) size() int64 { return max(int64(w.completed), w.stretched, minWindow) }

// Permit is the part of the window that some admitted appends hold. The zero value holds none.
type Permit struct {
	log    *Log
	ticket *fair.Ticket
	place  *fair.Place // nil unless a part of its request has waited
}

// Written is called after the last of the permit's writes. Until then, the permit may lapse (writeLapse), because a
// write may wait for its partition or for a new file.
func (p Permit) Written() { p.ticket.Use() }

// Release frees the permit after the syncs. stored is the number of bytes that they have made durable.
func (p Permit) Release(stored int64) {
	if p.log != nil {
		p.log.throttle.stored(stored, p.log.fs.Saturation.PageSyncs())
		p.ticket.Leave()
	}
}

// Admit waits until there is room for the first of n appends, and returns how many of them the permit covers.
// That takes only as long as the volume needs, provided that Trim is called when it is due. The caller must
// hold no lock that the trim or another append needs.
func (l *Log) Admit(ctx context.Context, n int, size func(i int) int64) (_ Permit, count int, err error) {
	return Permit{log: l}.AdmitNext(ctx, n, size)
}

// AdmitNext is Admit for the appends of the same request that p does not cover. They keep its place in the queue.
func (p Permit) AdmitNext(ctx context.Context, n int, size func(i int) int64) (_ Permit, count int, err error) {
	l := p.log
	// The gate admits a part whole, even if that exceeds the room in the round (throttle.go). So in a small log, a part
	// already ends once it exceeds a sixteenth of the largest round.
	var cost int64
	for ; count < n && cost <= min(maxPart, l.throttle.maxRound/16); count++ {
		cost += costOf(size(count))
	}
	p.ticket = l.throttle.gate.TryEnter(cost)
	if p.ticket != nil {
		return p, count, nil
	}
	if p.place == nil {
		total := cost
		for i := count; i < n; i++ {
			total += costOf(size(i))
		}
		p.place = l.throttle.gate.Place(total)
	}
	end := l.fs.Saturation.Begin()
	defer end()
	p.ticket, err = l.throttle.gate.Enter(ctx, p.place, cost)
	if err != nil {
		return Permit{}, 0, fmt.Errorf("not written, because the volume is still busy with earlier writes: %w", err)
	}
	return p, count, nil
}
