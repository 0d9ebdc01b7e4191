package partition

import (
	"math"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/watch"
	"github.com/iggykafka/gateway/internal/util/iolock"
)

const (
	// endTTL is how long a log end offset is trusted if native clients may write. Readers at
	// the end rely on the poller instead, while it follows the topic.
	endTTL = 10 * time.Millisecond
	// lossTTL is how long a log that has lost records is not checked again.
	lossTTL = time.Second
	// A log start offset is trusted for startTTL, plus a second for each startRate bytes of the
	// first message. The response that shows the start contains that whole message. After
	// that, it is trusted while the server's statistics confirm it.
	startTTL  = time.Second
	startRate = 8 << 20
	// pastEnd is an offset past the end of every log.
	pastEnd = math.MaxInt64
)

// logBounds is what is known about where a log starts and ends. It sends no request.
//
// Invariant: the end is an offset that Iggy has reached, and only an accepted truncation lowers
// it. Readers never see an end that covers records which may still be withdrawn.
type logBounds struct {
	*identity
	hidden     *hiddenOffsets
	history    *epochHistory
	stats      *topicStats
	watchers   *watch.List
	checkpoint checkpoint

	// truncating is held while a truncation is handled, and by whoever stores state that a
	// truncation resets. The lock order is truncating, txnIndex.mu, mu, epochHistory.mu.
	truncating iolock.Mutex

	mu sync.Mutex
	position
}

// position is the state of logBounds.
type position struct {
	// start and end are the bounds in Iggy, as of startAt and endAt. A zero time means unknown.
	start, end     int64
	startAt, endAt time.Time
	startTTL       time.Duration
	// A bound is marked when the server's statistics suggest that it has changed. It then needs
	// a poll that begins after that time.
	startMarkedAt, endMarkedAt time.Time

	// floor is the offset below which the log cannot end without having lost records.
	floor       int64
	floorLoaded bool
	truncations int // accepted ones
	// loss is set while the log ends below floor, as last seen at lossAt.
	loss   error
	lossAt time.Time

	// While held, readers see heldEnd as the end.
	held    bool
	heldEnd int64
	// While frozen, polls do not advance the end.
	frozen bool
	// While fencing, nothing advances the end.
	fencing bool

	// sending is set during a normal send, which gets offsets from sendBase on. It is closed
	// when the batches are in the cache, or the send has failed.
	sending  chan struct{}
	sendBase int64
}

// known reports whether polls have shown both bounds of a log that has lost nothing.
func (s position) known() bool { return !s.startAt.IsZero() && !s.endAt.IsZero() && s.loss == nil }

// advance moves the end forward.
func (s *position) advance(end int64) (grew bool) {
	if s.frozen || s.fencing {
		return false
	}
	grew = end > s.end
	s.end = max(s.end, end)
	s.floor = max(s.floor, s.end)
	return grew
}

// snapshot returns a copy of the state.
func (b *logBounds) snapshot() position {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.position
}

// truncationCount returns the number of accepted truncations.
func (b *logBounds) truncationCount() int { return b.snapshot().truncations }

// stored returns the last known bounds of the log in Iggy.
func (b *logBounds) stored() backend.Bounds {
	s := b.snapshot()
	return backend.Bounds{Start: s.start, End: s.end}
}

// visible returns the last known bounds that Kafka clients see.
func (b *logBounds) visible() backend.Bounds { return b.visibleAt(b.snapshot()) }

func (b *logBounds) visibleAt(s position) backend.Bounds {
	if s.held {
		s.end = min(s.end, s.heldEnd)
	}
	return backend.Bounds{Start: min(b.hidden.logStart(s.start), s.end), End: s.end}
}

// knownEnd returns the highest end that this process or the journal knows, or 0.
func (b *logBounds) knownEnd() int64 {
	return max(b.storedNumber(metastore.KeyEnd, "log end offset"), b.checkpoint.seen.Load(), b.hidden.reach())
}

// pollStart is what was known about the log when a request began.
type pollStart struct {
	floor       int64
	truncations int
	began       time.Time
	// synced is true if a barrier has ruled out a stale response.
	synced bool
}

func (b *logBounds) beginPoll() pollStart {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.floorLoaded {
		b.floorLoaded, b.floor = true, max(b.end, b.knownEnd())
	}
	return pollStart{floor: b.floor, truncations: b.truncations, began: time.Now()}
}

// minEnd returns the offset below which the log cannot end.
func (b *logBounds) minEnd() int64 { return b.beginPoll().floor }

// observeEnd records a log end offset that the server has shown. It returns false instead
// if a truncation was accepted since the request began.
func (b *logBounds) observeEnd(before pollStart, end int64, certain bool) bool {
	b.mu.Lock()
	if b.truncations != before.truncations {
		b.mu.Unlock()
		return false
	}
	b.loss = nil
	grew := b.advance(end)
	if certain {
		b.history.enter(b.end)
	}
	if certain && (end == b.end || b.frozen) && before.began.After(b.endAt) {
		b.endAt = before.began
	}
	if grew {
		b.checkpoint.observe(end)
	}
	wake := grew && b.sending == nil // otherwise endSend does it
	b.mu.Unlock()
	if wake {
		b.watchers.Wake()
	}
	return true
}

// confirmEnd records a log end offset that is certain at this moment.
func (b *logBounds) confirmEnd(end int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.advance(end)
	if end == b.end {
		b.endAt = time.Now()
	}
}

// observeStart records the start that a poll has shown. It is limited to the end, in case
// the log was truncated meanwhile.
func (b *logBounds) observeStart(start, firstSize int64, polledAt time.Time) backend.Bounds {
	b.mu.Lock()
	bounds := backend.Bounds{Start: min(start, b.end), End: b.end}
	moved := bounds.Start != b.start
	b.start, b.startAt = bounds.Start, polledAt
	b.startTTL = startTTL + time.Duration(firstSize)*time.Second/startRate
	b.mu.Unlock()
	if moved {
		b.watchers.Wake()
	}
	return bounds
}

// observeLoss records that the log ends below the floor. With a nil error, the truncation is
// accepted and the log continues at end. It reports whether that is news.
func (b *logBounds) observeLoss(end int64, err error) (changed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	changed = err == nil || b.loss == nil
	b.loss, b.lossAt = err, time.Now()
	if err == nil {
		b.end, b.floor, b.startAt, b.endAt = end, end, time.Time{}, time.Time{}
		b.checkpoint.rewind(end) // again, because another poll may have raised it
		b.truncations++
		b.history.enter(end)
	}
	return changed
}

// hold hides from readers what is appended from now on, because it may still be discarded.
func (b *logBounds) hold() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.heldEnd, b.held = b.end, true
}

// unhold ends hold.
func (b *logBounds) unhold() {
	b.mu.Lock()
	b.held = false
	b.mu.Unlock()
	b.watchers.Wake()
}

// freezeEnd sets whether polls may advance the log end offset. They must not from the start
// of a send until it is known that the server saved it. Consumers would get records that
// can still disappear, and their disappearance would count as a loss.
func (b *logBounds) freezeEnd(frozen bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.frozen = frozen
}

// freezeEndAt advances the end to an offset, and freezes it there.
func (b *logBounds) freezeEndAt(end int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.frozen = false
	b.advance(end)
	b.frozen = true
}

// setFencing stops the end for a new fence, or lets it move again. It returns the stored bounds.
func (b *logBounds) setFencing(fencing bool) backend.Bounds {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fencing = fencing
	return backend.Bounds{Start: b.start, End: b.end}
}

// beginSend tells readers that the offsets from base on are about to be in the cache.
func (b *logBounds) beginSend(base int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sending, b.sendBase = make(chan struct{}), base
}

// endSend ends beginSend and wakes the watchers. It returns false if no send was in flight.
func (b *logBounds) endSend() bool {
	b.mu.Lock()
	sending := b.sending
	b.sending = nil
	b.mu.Unlock()
	if sending != nil {
		close(sending)
		b.watchers.Wake()
	}
	return sending != nil
}

// freshness returns the visible bounds, and which of them are recent enough for a reader
// at the offset. The end matters only to a reader that has reached it.
func (b *logBounds) freshness(offset int64) (visible backend.Bounds, startOK, endOK bool, loss error) {
	s, now := b.snapshot(), time.Now()
	visible = b.visibleAt(s)
	if s.loss != nil && now.Sub(s.lossAt) < lossTTL {
		return visible, false, false, s.loss
	}
	current := b.stats.current.Load()
	startAt, unmarked := b.stats.confirmedAt(s.startAt, s.startMarkedAt)
	startOK = s.loss == nil && !startAt.IsZero() && (unmarked && current || now.Sub(startAt) < s.startTTL)
	endAt, unmarked := b.stats.confirmedAt(s.endAt, s.endMarkedAt)
	if b.env.caps.StaleReads {
		endAt = s.endAt // the statistics may be from a node that lags behind
	}
	endOK = unmarked && (offset < visible.End || offset == visible.End && current || b.env.cfg.SoleWriter || now.Sub(endAt) < endTTL)
	// A send in flight is about to show the end, and wakes the watchers then.
	return visible, startOK, endOK || s.sending != nil && offset <= visible.End, nil
}

// markStartIfOld makes the next reader poll a start that has not been polled for long.
func (b *logBounds) markStartIfOld(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now.Sub(b.startAt) >= sweepAge*b.startTTL {
		b.startMarkedAt = now
	}
}

// noteArrival marks the end if an announced one is news, and reports that.
func (b *logBounds) noteArrival(end int64) (native bool) {
	b.mu.Lock()
	if native = end > b.end && b.sending == nil; native {
		b.endMarkedAt = time.Now()
	}
	b.mu.Unlock()
	if native {
		b.watchers.Wake()
	}
	return native
}

// noteChange marks the bounds if messages were removed between two reports. It reports whether
// a native client has written for a watcher.
func (b *logBounds) noteChange(previous, r report) (native bool) {
	b.mu.Lock()
	if r.removed != previous.removed && r.removed != b.start {
		now := time.Now()
		b.startMarkedAt, b.endMarkedAt = now, now
	}
	native = r.end > max(previous.end, b.end) && b.sending == nil
	b.mu.Unlock()
	return native && b.watchers.Len() > 0
}

// reconcile marks the end if a report contradicts it, and wakes the watchers while a poll is
// due. One poll may not be enough, because it can reach a node that lags behind. reconcile
// returns true if nothing is left to do.
func (b *logBounds) reconcile(r report, now time.Time) (settled bool) {
	b.mu.Lock()
	if r.end > b.end || r.unexplained {
		b.endMarkedAt = now
	}
	if r.unexplained {
		b.startMarkedAt = now
	}
	known := !b.endAt.IsZero()
	endDue := r.end > b.end || r.unexplained || known && b.endAt.Before(b.endMarkedAt)
	startDue := !b.startAt.IsZero() && b.startAt.Before(b.startMarkedAt)
	// The writer wakes the watchers itself when its send is complete.
	wake := endDue && b.sending == nil || startDue && now.Sub(b.startAt) >= b.startTTL
	b.mu.Unlock()
	if wake {
		b.watchers.Wake()
	}
	return !endDue && !startDue || !known && b.watchers.Len() == 0
}
