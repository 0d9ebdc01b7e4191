package wal

import (
	"sync"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/internal/util/fair"
)

// throttle keeps the appends and the trims in step, so that the log does not fill up. A round is the entries that
// arrive from the beginning of one trim to that of the next. The log holds two rounds: a trim syncs the segments of
// one while the next arrives.
//
// A trim costs one sync for each segment, however few bytes that has, so the volume stores the most when
// every round is full. A trim therefore speeds up only as far as it must to end before the next round
// is full. If the volume cannot do that, appends wait, and are admitted as the trim advances. Admitting
// them only at its end would store as much, but in bursts that are seconds apart.
//
// The entries are second copies of records, which must not make a small disk look full. So a round shrinks with the
// usable disk space.
type throttle struct {
	maxRound int64
	usable   func() int64 // Options.Usable
	due      chan struct{}
	gate     *fair.Gate // has the appends from their admission until they are durable (admit.go)
	// backlogged is set while the volume has a full commit to write. No permit lapses then.
	backlogged atomic.Bool

	mu       sync.Mutex
	round    int64 // the size of a full one
	arrived  int64 // in this round
	buffered int64 // appended, and in memory until its commit ends
	window   window
	trim     progress
	lagging  sync.Cond // signaled when the trim should begin a segment at once
}

// progress is how far a trim has come. The zero value is that of none.
type progress struct {
	bytes                     int64 // of the round that it stores
	segments, begun, finished int64
	urgent                    bool // it runs at full speed
}

const (
	// roundsInUsable is how many rounds fit into the usable disk space. Records take up to half of that space before it is
	// measured again, and the log's two rounds must fit into the other half.
	roundsInUsable = 5
	// minRound lets appends go on when hardly any space is left, or none: the disk decides which of them to reject.
	minRound = 1 << 20
)

// minCost is the least that an entry counts. It bounds their number, and so the memory that describes them.
const minCost = 512

// maxBuffered bounds the memory of the commits that wait for the volume. The window does not, because
// an append that times out leaves its entry behind.
const maxBuffered = 96 << 20

func costOf(dataSize int64) int64 { return max(entryHeaderSize+dataSize, minCost) }

// newThrottle gives each of the two rounds up to 15/32 of the log. The remaining sixteenth is for entries that
// skip admission.
func newThrottle(maxBytes int64, usable func() int64) *throttle {
	round := maxBytes * 15 / 32
	t := &throttle{maxRound: round, round: round, usable: usable, due: make(chan struct{}, 1)}
	t.gate = fair.NewGate(min(minWindow, t.round), fair.Options{
		Allowance: allowance, Headroom: min(headroom, t.round/32), Lapse: writeLapse, Extend: t.backlogged.Load,
	})
	t.lagging.L = &t.mu
	return t
}

// dueAt is the size of a round at which the next trim is due, and by which the previous one should have ended. The
// remaining sixteenth of the round takes the appends until the next trim has begun.
func (t *throttle) dueAt() int64 { return t.round * 15 / 16 }

// room returns how many more bytes the current round may take now; mu is held. If it is not positive, a trim is
// running or due.
//
// During a trim, the new round and the unsynced part of the old one may together have 5/4 of a round. So after a full
// round, the new one may take a quarter at once, and all of its size once the trim has synced three quarters of its
// segments.
func (t *throttle) room() int64 {
	limit := t.round
	if p := t.trim; p.finished < p.segments {
		unstored := p.bytes * (p.segments - p.finished) / p.segments
		limit = min(limit, t.round*5/4-unstored) // the extra quarter lets appends go on while the trim starts
	}
	return limit - t.arrived
}

// lags reports whether the trim must begin its next segment at once, without waiting for its pace; mu is held. That
// is so if the trim is urgent, if appends are about to run out of room, or if it is behind the appends. For example,
// when half of dueAt has arrived, it should have begun half of its segments.
func (t *throttle) lags() bool {
	p := t.trim
	if p.begun == p.segments {
		return false
	}
	return p.urgent || t.room() < t.round/16 || (p.begun+1)*t.dueAt() <= p.segments*t.arrived
}

// update recomputes the size of a round and how many bytes may be admitted. It asks for a trim if one is due, and wakes
// a worker of the running one if that lags; mu is held.
func (t *throttle) update() {
	t.round = min(t.maxRound, max(t.usable()/roundsInUsable, minRound))
	if t.arrived >= t.dueAt() {
		select {
		case t.due <- struct{}{}:
		default:
		}
	}
	t.backlogged.Store(t.buffered >= maxGroup)
	t.gate.SetLimit(min(t.window.size(), t.room(), maxBuffered-t.buffered))
	if t.lags() {
		t.lagging.Signal()
	}
}

// stored counts bytes that have become durable.
func (t *throttle) stored(bytes int64, page volume.PageSyncs) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.window.add(bytes, page)
	t.update()
}

// add counts an entry.
func (t *throttle) add(size int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.arrived += size
	t.buffered += size
	t.update()
}

// committed follows the commit of entries, whether or not it has succeeded.
func (t *throttle) committed(size int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.buffered -= size
	t.update()
}

// size returns what has arrived in this round.
func (t *throttle) size() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.arrived
}

// beginTrim starts a trim of the given number of segments. It covers the first bytes of what has arrived, and the
// rest begins the next round.
func (t *throttle) beginTrim(bytes int64, segments int, urgent bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.trim = progress{bytes: bytes, segments: int64(segments), urgent: urgent}
	t.arrived -= bytes
	select {
	case <-t.due: // update asks again if the next round is nearly full too
	default:
	}
	t.update()
}

// next returns the index of a segment for the trim to store, or false if all have been begun. With
// onlyIfLagging, it first waits until the trim lags.
func (t *throttle) next(onlyIfLagging bool) (index int64, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for onlyIfLagging && t.trim.begun < t.trim.segments && !t.lags() {
		t.lagging.Wait()
	}
	if t.trim.begun == t.trim.segments {
		return 0, false
	}
	t.trim.begun++
	if t.trim.begun == t.trim.segments {
		t.lagging.Broadcast()
	}
	t.update()
	return t.trim.begun - 1, true
}

// finish follows each segment of next, whether or not it could be stored.
func (t *throttle) finish() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.trim.finished++
	t.update()
}

// Due receives a value when the log has grown enough to need a Trim.
func (l *Log) Due() <-chan struct{} { return l.throttle.due }
