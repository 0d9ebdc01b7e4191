package wal

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/internal/util/fair"
)

// Whatever has been written is ahead of every later write, in the log and in the volume's own queue. So
// producers wait before they write, where the order can be fair, and only a window of their bytes is on its
// way to the volume. That includes the large appends, which bypass the log but not that queue.

const (
	// windowTime is how long the volume should need for a window, unless windowSyncs take longer when it is idle.
	windowTime  = 50 * time.Millisecond
	windowSyncs = 3
	// minWindow keeps a typical network volume busy.
	minWindow = 3 << 20
	// slowWindow lets one commit fill while another is written.
	slowWindow = 2 * maxGroup
	// headroom is what light producers may add to a full window.
	headroom = 2 << 20
	// allowance is how many bytes of each smaller size may pass a waiting request.
	allowance = 8 << 20
	// writeLapse is how long a permit may keep its room without using it, if the volume could take more.
	writeLapse = 200 * time.Millisecond
	// maxPart is the size from which the rest of a request needs another admission.
	maxPart = 1 << 20
)

// window measures what the volume has recently completed.
type window struct {
	completed float64 // bytes, which decay exponentially
	updated   time.Time
	stretched int64 // the size that the latest sync of a page calls for
}

// add counts completed bytes.
//
// A volume whose syncs have become slow needs a longer window, or it would store less, which would shrink the
// window further. But a sync may also be slow because of the window's own bytes, so that has a limit.
func (w *window) add(bytes int64, page volume.PageSyncs) {
	now := time.Now()
	span := max(windowTime, windowSyncs*page.Fastest).Seconds()
	w.completed = w.completed*math.Exp(-now.Sub(w.updated).Seconds()/span) + float64(bytes)
	w.updated = now
	w.stretched = int64(min(w.completed*2*page.Latest.Seconds()/span, slowWindow))
}

func (w *window) size() int64 { return max(int64(w.completed), w.stretched, minWindow) }

// Permit is the room of admitted appends. The zero value has none.
type Permit struct {
	log    *Log
	ticket *fair.Ticket
	place  *fair.Place // nil unless a part of its request has waited
}

// Written follows the last of the writes. Until then, the room may lapse, because a
// write may wait for its partition or for a new file.
func (p Permit) Written() { p.ticket.Use() }

// Release follows the syncs, which have made so many bytes durable.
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
	var cost int64
	for ; count < n && cost <= min(maxPart, l.throttle.round/16); count++ {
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
