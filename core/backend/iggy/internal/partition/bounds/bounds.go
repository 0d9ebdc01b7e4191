// Package bounds is what is known about a partition's log without a poll: where it starts and ends,
// which offsets are hidden, and its leader epochs. [Poller] finds the changes that others make.
package bounds

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/watch"
	"github.com/iggykafka/gateway/internal/util/iolock"
)

const (
	// endTTL is how long a log end offset is trusted if native clients may write. Readers at
	// the end rely on the poller instead, while it follows the topic.
	endTTL = 10 * time.Millisecond
	// LossTTL is how long a log that has lost records is not checked again.
	LossTTL = time.Second
	// A log start offset is trusted for startTTL, plus a second for each startRate bytes of the
	// first message. The response that shows the start contains that whole message. After
	// that, it is trusted while the server's statistics confirm it.
	startTTL  = time.Second
	startRate = 8 << 20
	// PastEnd is an offset past the end of every log.
	PastEnd = math.MaxInt64
)

// Tracker is what is known about where a log starts and ends. It sends no request.
//
// Invariant: the end is an offset that Iggy has reached, and only an accepted truncation lowers
// it. Readers never see an end that covers records which may still be withdrawn.
type Tracker struct {
	*part.Identity
	Hidden     *Hidden
	History    *History
	Skew       Skew
	Sizes      Sizes
	Watchers   watch.List
	Checkpoint Checkpoint
	stats      *Stats

	// Truncating is held while a truncation is handled, and by whoever stores state that a
	// truncation resets. The lock order is Truncating, the mutex of txn.Index, mu, History.mu.
	Truncating iolock.Mutex

	mu  sync.Mutex
	pos Position
	// lineage is stored in the journal. latest, the last message that is known, is not.
	lineage Lineage
	latest  Landmark
}

// New loads a partition's state from the journal. epoch returns its current leader epoch.
func New(who *part.Identity, stats *Stats, term *fence.Term, epoch func() int32) *Tracker {
	return &Tracker{Identity: who, Hidden: loadHidden(who, term), History: loadHistory(who, epoch), Skew: Skew{Identity: who}, stats: stats, lineage: loadLineage(who)}
}

// Position is the state of Tracker.
type Position struct {
	// Start and End are the bounds in Iggy, as of StartAt and endAt. A zero time means unknown.
	Start, End     int64
	StartAt, endAt time.Time
	startTTL       time.Duration
	// A bound is marked when the server's statistics suggest that it has changed. It then needs
	// a poll that begins after that time.
	startMarkedAt, endMarkedAt time.Time

	// floor is the offset below which the log cannot end without having lost records.
	floor       int64
	floorLoaded bool
	Truncations int // accepted ones
	// Loss is the error for a loss that nobody has accepted, as last seen at lossAt.
	Loss   error
	lossAt time.Time

	// While held, readers see heldEnd as the end.
	held    bool
	heldEnd int64
	// While Frozen, polls do not advance the end.
	Frozen bool
	// While Fencing, nothing advances the end.
	Fencing bool

	// Sending is set during a normal send, which gets offsets from SendBase on. It is closed
	// when the batches are in the cache, or the send has failed.
	Sending  chan struct{}
	SendBase int64
}

// Known reports whether polls have shown both bounds of a log that has lost nothing.
func (s Position) Known() bool { return !s.StartAt.IsZero() && !s.endAt.IsZero() && s.Loss == nil }

// advance moves the end forward.
func (s *Position) advance(end int64) (grew bool) {
	if s.Frozen || s.Fencing {
		return false
	}
	grew = end > s.End
	s.End = max(s.End, end)
	s.floor = max(s.floor, s.End)
	return grew
}

// Snapshot returns a copy of the state.
func (b *Tracker) Snapshot() Position {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pos
}

// TruncationCount returns the number of accepted truncations.
func (b *Tracker) TruncationCount() int { return b.Snapshot().Truncations }

// Stored returns the last known bounds of the log in Iggy.
func (b *Tracker) Stored() backend.Bounds {
	s := b.Snapshot()
	return backend.Bounds{Start: s.Start, End: s.End}
}

// Visible returns the last known bounds that Kafka clients see.
func (b *Tracker) Visible() backend.Bounds { return b.VisibleAt(b.Snapshot()) }

func (b *Tracker) VisibleAt(s Position) backend.Bounds {
	if s.held {
		s.End = min(s.End, s.heldEnd)
	}
	return backend.Bounds{Start: min(b.Hidden.logStart(s.Start), s.End), End: s.End}
}

// KnownEnd returns the highest end that this process or the journal knows, or 0.
func (b *Tracker) KnownEnd() int64 { return b.knownEnd(b.Lineage()) }

func (b *Tracker) knownEnd(l Lineage) int64 {
	return max(b.StoredNumber(metastore.KeyEnd, "log end offset"), b.Checkpoint.Seen.Load(), b.Hidden.reach(), l.First.end())
}

// PollStart is what was known about the log when a request began.
type PollStart struct {
	Floor       int64
	Truncations int
	Lineage     Lineage
	Began       time.Time
	// Synced is true if a barrier has ruled out a stale response.
	Synced bool
}

func (b *Tracker) BeginPoll() PollStart {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.pos.floorLoaded {
		b.pos.floorLoaded, b.pos.floor = true, max(b.pos.End, b.knownEnd(b.lineage))
	}
	return PollStart{Floor: b.pos.floor, Truncations: b.pos.Truncations, Lineage: b.lineage, Began: time.Now()}
}

// MinEnd returns the offset below which the log cannot end.
func (b *Tracker) MinEnd() int64 { return b.BeginPoll().Floor }

// ObserveEnd records a log end offset that the server has shown. It returns false instead
// if a loss was found or accepted since the request began.
func (b *Tracker) ObserveEnd(before PollStart, end int64, certain bool) bool {
	b.mu.Lock()
	if b.pos.Truncations != before.Truncations || b.lineage.Lost {
		b.mu.Unlock()
		return false
	}
	b.pos.Loss = nil
	grew := b.pos.advance(end)
	if certain {
		b.History.enter(b.pos.End)
	}
	if certain && (end == b.pos.End || b.pos.Frozen) && before.Began.After(b.pos.endAt) {
		b.pos.endAt = before.Began
	}
	if grew {
		b.Checkpoint.Observe(end)
	}
	wake := grew && b.pos.Sending == nil // otherwise EndSend does it
	b.mu.Unlock()
	if wake {
		b.Watchers.Wake()
	}
	return true
}

// ConfirmEnd records a log end offset that is certain at this moment.
func (b *Tracker) ConfirmEnd(end int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pos.advance(end)
	if end == b.pos.End {
		b.pos.endAt = time.Now()
	}
}

// ObserveStart records the start that a poll has shown. It is limited to the end, in case
// the log was truncated meanwhile.
func (b *Tracker) ObserveStart(start, firstSize int64, polledAt time.Time) backend.Bounds {
	b.mu.Lock()
	bounds := backend.Bounds{Start: min(start, b.pos.End), End: b.pos.End}
	moved := bounds.Start != b.pos.Start
	b.pos.Start, b.pos.StartAt = bounds.Start, polledAt
	b.pos.startTTL = startTTL + time.Duration(firstSize)*time.Second/startRate
	b.mu.Unlock()
	if moved {
		b.Watchers.Wake()
	}
	return bounds
}

// ObserveLoss records that the log has lost records. With a nil error, the truncation is
// accepted and the log continues at end. It reports whether that is news.
func (b *Tracker) ObserveLoss(end int64, err error) (changed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	changed = err == nil || b.pos.Loss == nil
	b.pos.Loss, b.pos.lossAt = err, time.Now()
	if err == nil {
		b.pos.End, b.pos.floor, b.pos.StartAt, b.pos.endAt = end, end, time.Time{}, time.Time{}
		b.Checkpoint.Rewind(end) // again, because another poll may have raised it
		b.pos.Truncations++
		b.lineage, b.latest = b.lineage.Truncated(end), Landmark{}
		b.History.enter(end)
	}
	return changed
}

// Hold hides from readers what is appended from now on, because it may still be discarded.
func (b *Tracker) Hold() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pos.heldEnd, b.pos.held = b.pos.End, true
}

// Unhold ends hold.
func (b *Tracker) Unhold() {
	b.mu.Lock()
	b.pos.held = false
	b.mu.Unlock()
	b.Watchers.Wake()
}

// FreezeEnd sets whether polls may advance the log end offset. They must not from the start
// of a send until it is known that the server saved it. Consumers would get records that
// can still disappear, and their disappearance would count as a loss.
func (b *Tracker) FreezeEnd(frozen bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pos.Frozen = frozen
}

// FreezeEndAt advances the end to an offset, and freezes it there.
func (b *Tracker) FreezeEndAt(end int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pos.Frozen = false
	b.pos.advance(end)
	b.pos.Frozen = true
}

// SetFencing stops the end for a new fence, or lets it move again. It returns the stored bounds.
func (b *Tracker) SetFencing(fencing bool) backend.Bounds {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pos.Fencing = fencing
	return backend.Bounds{Start: b.pos.Start, End: b.pos.End}
}

// BeginSend tells readers that the offsets from base on are about to be in the cache.
func (b *Tracker) BeginSend(base int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pos.Sending, b.pos.SendBase = make(chan struct{}), base
}

// EndSend ends BeginSend and wakes the watchers. It returns false if no send was in flight.
func (b *Tracker) EndSend() bool {
	b.mu.Lock()
	sending := b.pos.Sending
	b.pos.Sending = nil
	b.mu.Unlock()
	if sending != nil {
		close(sending)
		b.Watchers.Wake()
	}
	return sending != nil
}

// Freshness returns the visible bounds, and which of them are recent enough for a reader
// at the offset. The end matters only to a reader that has reached it.
func (b *Tracker) Freshness(offset int64) (visible backend.Bounds, startOK, endOK bool, loss error) {
	s, now := b.Snapshot(), time.Now()
	visible = b.VisibleAt(s)
	if s.Loss != nil && now.Sub(s.lossAt) < LossTTL {
		return visible, false, false, s.Loss
	}
	current := b.stats.current.Load()
	startAt, unmarked := b.stats.confirmedAt(s.StartAt, s.startMarkedAt)
	startOK = s.Loss == nil && !startAt.IsZero() && (unmarked && current || now.Sub(startAt) < s.startTTL)
	endAt, unmarked := b.stats.confirmedAt(s.endAt, s.endMarkedAt)
	if b.stats.StaleReads {
		endAt = s.endAt // the statistics may be from a node that lags behind
	}
	endOK = unmarked && (offset < visible.End || offset == visible.End && current || b.stats.SoleWriter || now.Sub(endAt) < endTTL)
	// A send in flight is about to show the end, and wakes the watchers then.
	return visible, startOK, endOK || s.Sending != nil && offset <= visible.End, nil
}

// markStartIfOld makes the next reader poll a start that has not been polled for long.
func (b *Tracker) markStartIfOld(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now.Sub(b.pos.StartAt) >= sweepAge*b.pos.startTTL {
		b.pos.startMarkedAt = now
	}
}

// noteArrival marks the end if an announced one is news, and reports that.
func (b *Tracker) noteArrival(end int64) (native bool) {
	b.mu.Lock()
	if native = end > b.pos.End && b.pos.Sending == nil; native {
		b.pos.endMarkedAt = time.Now()
	}
	b.mu.Unlock()
	if native {
		b.Watchers.Wake()
	}
	return native
}

// noteChange marks the bounds if messages were removed between two reports. It reports whether
// a native client has written for a watcher.
func (b *Tracker) noteChange(previous, r report) (native bool) {
	b.mu.Lock()
	if r.removed != previous.removed && r.removed != b.pos.Start {
		now := time.Now()
		b.pos.startMarkedAt, b.pos.endMarkedAt = now, now
	}
	native = r.end > max(previous.end, b.pos.End) && b.pos.Sending == nil
	b.mu.Unlock()
	return native && b.Watchers.Len() > 0
}

// reconcile marks the end if a report contradicts it, and wakes the watchers while a poll is
// due. One poll may not be enough, because it can reach a node that lags behind. reconcile
// returns true if nothing is left to do.
func (b *Tracker) reconcile(r report, now time.Time) (settled bool) {
	b.mu.Lock()
	if r.end > b.pos.End || r.unexplained {
		b.pos.endMarkedAt = now
	}
	// Only the first message tells whether native messages continue the log, or have refilled it.
	if r.unexplained || r.end > b.pos.End && b.pos.Sending == nil && now.Sub(b.pos.StartAt) >= b.pos.startTTL {
		b.pos.startMarkedAt = now
	}
	known := !b.pos.endAt.IsZero()
	endDue := r.end > b.pos.End || r.unexplained || known && b.pos.endAt.Before(b.pos.endMarkedAt)
	startDue := !b.pos.StartAt.IsZero() && b.pos.StartAt.Before(b.pos.startMarkedAt)
	// The writer wakes the watchers itself when its send is complete.
	wake := endDue && b.pos.Sending == nil || startDue && now.Sub(b.pos.StartAt) >= b.pos.startTTL
	b.mu.Unlock()
	if wake {
		b.Watchers.Wake()
	}
	return !endDue && !startDue || !known && b.Watchers.Len() == 0
}

// EndConfirmedAt returns when the end of a position was last known to be right.
func (b *Tracker) EndConfirmedAt(s Position) time.Time {
	at, _ := b.stats.confirmedAt(s.endAt, s.endMarkedAt)
	return at
}

// Checkpoint is the progress of a log end offset into the journal. Iggy can forget that
// offset. A partition whose segments have all expired may restart at 0, and a server that
// acknowledges before it saves loses the last messages when it is killed. Either way,
// offsets would be assigned again to other records.
type Checkpoint struct {
	Seen     atomic.Int64 // the highest end that is certainly stored in Iggy
	Previous atomic.Int64 // Seen, one interval earlier
	Saved    atomic.Int64 // what this process has written to the journal
}

// Observe raises Seen.
func (c *Checkpoint) Observe(end int64) { raise(&c.Seen, end) }

// Rewind lowers the end after an accepted truncation.
func (c *Checkpoint) Rewind(end int64) {
	c.Seen.Store(end)
	c.Previous.Store(end)
}

// raise sets v to at least n.
func raise(v *atomic.Int64, n int64) {
	for {
		if old := v.Load(); n <= old || v.CompareAndSwap(old, n) {
			return
		}
	}
}

func (b *Tracker) EndChange(end int64) journal.Change {
	return metastore.SetNumber(b.Key(metastore.KeyEnd), end)
}
