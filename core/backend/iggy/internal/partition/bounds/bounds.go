// Package bounds is what is known about a partition's log without a poll: where it starts and ends,
// which offsets are hidden, and its leader epochs. [Poller] finds the changes that others make.
package bounds

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/watch"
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
	// PastEnd is an offset or a position past the end of every log.
	PastEnd = math.MaxInt64
)

// Tracker is what is known about where a log starts and ends. It sends no request.
//
// Invariant: the end is a position that Iggy has reached, and only an accepted truncation lowers
// it. Readers never see an end that covers records which may still be withdrawn.
type Tracker struct {
	who        *part.Identity
	numbering  Numbering
	Hidden     *Hidden
	History    *History
	Skew       Skew
	Sizes      Sizes
	Watchers   watch.List
	Checkpoint Checkpoint
	stats      *Stats

	// The lock order is that of recovery.Loss, the mutex of txn.Index, mu, History.mu.
	mu    sync.Mutex
	state State
	// lineage is stored in the journal. latest, the last message that is known, is not.
	lineage Lineage
	latest  Landmark
	// required is an end offset that the journal proves, besides those of Hidden.
	required int64
	// native counts the messages before the tail that Kafka clients do not get.
	native int64
	// previousTail is the tail's checkpoint one interval earlier.
	previousTail metastore.BatchEnd
}

// New loads a partition's state from the journal. epoch returns its current leader epoch.
func New(who *part.Identity, numbering Numbering, stats *Stats, term *fence.Term, epoch func() int32) *Tracker {
	b := &Tracker{
		who: who, numbering: numbering, Hidden: loadHidden(who, term), History: loadHistory(who, epoch), Skew: Skew{who: who},
		stats: stats, lineage: loadLineage(who),
	}
	b.loadTail()
	return b
}

// Extent is the positions of a log in Iggy, from Start up to, but excluding, End.
type Extent struct{ Start, End message.Position }

// State is the state of Tracker.
type State struct {
	// Start and End are the bounds in Iggy, as of StartAt and endAt. A zero time means unknown.
	Start, End     message.Position
	StartAt, endAt time.Time
	startTTL       time.Duration
	firstSize      int64 // of the message at Start
	// Head and Tail are the marks at Start and at Shown, if Numbered is true. Otherwise they are the
	// last ones that were known.
	Head, Tail message.Mark
	// loadedTail is the position of the stored checkpoint that Tail began with, or 0.
	loadedTail message.Position
	// A bound is marked when the server's statistics suggest that it has changed. It then needs
	// a poll that begins after that time.
	startMarkedAt, endMarkedAt time.Time

	// floor is the position below which the log cannot end without having lost records.
	floor       message.Position
	floorLoaded bool
	Truncations int // accepted ones
	// Loss is the error for a loss that nobody has accepted, as last seen at lossAt.
	Loss   error
	lossAt time.Time

	// While held, readers see heldEnd as the end.
	held    bool
	heldEnd message.Position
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
func (s State) Known() bool { return !s.StartAt.IsZero() && !s.endAt.IsZero() && s.Loss == nil }

// Shown returns the end of the messages that readers may get.
func (s State) Shown() message.Position {
	if s.held {
		return min(s.End, s.heldEnd)
	}
	return s.End
}

// Numbered reports whether the offsets of both bounds are known.
func (s State) Numbered() bool { return s.Head.Position == s.Start && s.Tail.Position >= s.Shown() }

// advance moves the end forward.
func (s *State) advance(end message.Position) (grew bool) {
	if s.Frozen || s.Fencing {
		return false
	}
	grew = end > s.End
	s.End = max(s.End, end)
	s.floor = max(s.floor, s.End)
	return grew
}

// Snapshot returns a copy of the state.
func (b *Tracker) Snapshot() State {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.state
	s.Head, s.Tail = b.numbering.mark(s.Start, s.Head), b.numbering.mark(s.Shown(), s.Tail)
	return s
}

// TruncationCount returns the number of accepted truncations.
func (b *Tracker) TruncationCount() int { return b.Snapshot().Truncations }

// Stored returns the last known bounds of the log in Iggy.
func (b *Tracker) Stored() Extent {
	s := b.Snapshot()
	return Extent{Start: s.Start, End: s.End}
}

// Visible returns the last known bounds that Kafka clients see.
func (b *Tracker) Visible() backend.Bounds { return b.VisibleAt(b.Snapshot()) }

func (b *Tracker) VisibleAt(s State) backend.Bounds {
	return backend.Bounds{Start: min(b.Hidden.logStart(s.Head.Offset), s.Tail.Offset), End: s.Tail.Offset}
}

// KnownEnd returns the highest end that this process or the journal knows, or 0.
func (b *Tracker) KnownEnd() message.Position {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.knownEnd()
}

func (b *Tracker) knownEnd() message.Position {
	saved, fenced := b.who.StoredNumber(metastore.KeyEnd, "log end offset"), b.Hidden.FenceList().Latest().Position
	return max(message.Position(saved), fenced, b.Checkpoint.Seen(), b.lineage.First.end(), b.numbering.minEnd(b.reachedOffset(), b.state.Tail))
}

// PollStart is what was known about the log when a request began.
type PollStart struct {
	Floor       message.Position
	Truncations int
	Lineage     Lineage
	Began       time.Time
	// Synced is true if a barrier has ruled out a stale response.
	Synced bool
}

func (b *Tracker) BeginPoll() PollStart {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.state.floorLoaded {
		b.state.floorLoaded, b.state.floor = true, max(b.state.End, b.knownEnd())
	}
	return PollStart{Floor: b.state.floor, Truncations: b.state.Truncations, Lineage: b.lineage, Began: time.Now()}
}

// MinEnd returns the position below which the log cannot end.
func (b *Tracker) MinEnd() message.Position { return b.BeginPoll().Floor }

// ObserveEnd records a log end offset that the server has shown. It returns false instead
// if a loss was found or accepted since the request began.
func (b *Tracker) ObserveEnd(before PollStart, end message.Position, certain bool) bool {
	b.mu.Lock()
	if b.state.Truncations != before.Truncations || b.lineage.Lost {
		b.mu.Unlock()
		return false
	}
	b.state.Loss = nil
	grew := b.state.advance(end)
	if tail := b.numbering.mark(b.state.End, b.state.Tail); certain && tail.Position == b.state.End {
		b.History.enter(tail.Offset)
	}
	if certain && (end == b.state.End || b.state.Frozen) && before.Began.After(b.state.endAt) {
		b.state.endAt = before.Began
	}
	if grew {
		b.Checkpoint.Observe(end)
	}
	wake := grew && b.state.Sending == nil // otherwise EndSend does it
	b.mu.Unlock()
	if wake {
		b.Watchers.Wake()
	}
	return true
}

// ConfirmEnd records a log end offset that is certain at this moment.
func (b *Tracker) ConfirmEnd(end message.Position) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state.advance(end)
	if end == b.state.End {
		b.state.endAt = time.Now()
	}
}

// ObserveStart records the start that a poll has shown. It is limited to the end, in case
// the log was truncated meanwhile.
func (b *Tracker) ObserveStart(start message.Position, firstSize int64, polledAt time.Time) Extent {
	b.mu.Lock()
	bounds := Extent{Start: min(start, b.state.End), End: b.state.End}
	moved := bounds.Start != b.state.Start
	b.state.Start, b.state.StartAt, b.state.firstSize = bounds.Start, polledAt, firstSize
	b.state.startTTL = startTTL + time.Duration(firstSize)*time.Second/startRate
	b.mu.Unlock()
	if moved {
		b.Watchers.Wake()
	}
	return bounds
}

// ObserveLoss records the error of a log that has lost records, and reports whether that is news.
func (b *Tracker) ObserveLoss(refusal error) (changed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	changed = b.state.Loss == nil
	b.state.Loss, b.state.lossAt = refusal, time.Now()
	return changed
}

// Truncate records that a loss is accepted, and that the log continues at a mark.
func (b *Tracker) Truncate(at message.Mark) {
	b.mu.Lock()
	defer b.mu.Unlock()
	end := at.Position
	b.state.End, b.state.floor, b.state.StartAt, b.state.endAt, b.state.Loss = end, end, time.Time{}, time.Time{}, nil
	b.Checkpoint.Rewind(end) // again, because another poll may have raised it
	b.state.Truncations++
	b.lineage, b.latest = b.lineage.Truncated(end), Landmark{}
	b.state.Head, b.state.Tail, b.required, b.native, b.previousTail = message.Mark{}, at, 0, 0, metastore.BatchEnd{}
	b.History.enter(at.Offset)
}

// Hold hides from readers what is appended from now on, because it may still be discarded.
func (b *Tracker) Hold() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state.heldEnd, b.state.held = b.state.End, true
}

// Unhold ends hold.
func (b *Tracker) Unhold() {
	b.mu.Lock()
	b.state.held = false
	b.mu.Unlock()
	b.Watchers.Wake()
}

// FreezeEnd sets whether polls may advance the log end offset. They must not from the start
// of a send until it is known that the server saved it. Consumers would get records that
// can still disappear, and their disappearance would count as a loss.
func (b *Tracker) FreezeEnd(frozen bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state.Frozen = frozen
}

// FreezeEndAt advances the end to an offset, and freezes it there.
func (b *Tracker) FreezeEndAt(end message.Position) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state.Frozen = false
	b.state.advance(end)
	b.state.Frozen = true
}

// SetFencing stops the end for a new fence, or lets it move again. It returns the stored bounds.
func (b *Tracker) SetFencing(fencing bool) Extent {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state.Fencing = fencing
	return Extent{Start: b.state.Start, End: b.state.End}
}

// BeginSend tells readers that the offsets from base on are about to be in the cache.
func (b *Tracker) BeginSend(base int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state.Sending, b.state.SendBase = make(chan struct{}), base
}

// EndSend ends BeginSend and wakes the watchers. It returns false if no send was in flight.
func (b *Tracker) EndSend() bool {
	b.mu.Lock()
	sending := b.state.Sending
	b.state.Sending = nil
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
	startOK = s.Loss == nil && !startAt.IsZero() && s.Head.Position == s.Start && (unmarked && current || now.Sub(startAt) < s.startTTL)
	endAt, unmarked := b.stats.confirmedAt(s.endAt, s.endMarkedAt)
	if b.stats.StaleReads {
		endAt = s.endAt // the statistics may be from a node that lags behind
	}
	recent := offset == visible.End && current || b.stats.SoleWriter || now.Sub(endAt) < endTTL
	numbered := s.Tail.Position >= s.Shown()
	// Clients may have seen a higher end than the checkpoint has, so it does not do even for those that lag.
	endOK = unmarked && (offset < visible.End && (numbered || s.Tail.Position != s.loadedTail) || recent && numbered)
	// A send in flight is about to show the end, and wakes the watchers then.
	return visible, startOK, endOK || s.Sending != nil && offset <= visible.End, nil
}

// startIsOld reports whether statistics have stood in for a poll of the start for long enough. That
// takes longer if its message is large, so that the traffic does not depend on the size.
func (s *State) startIsOld(now time.Time) bool {
	return now.Sub(s.StartAt) >= sweepAge*time.Duration(1+s.firstSize/sweepBytes)
}

// markIfOld makes the next reader poll a bound that has not been polled for long.
func (b *Tracker) markIfOld(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch s := &b.state; {
	case s.startIsOld(now):
		s.startMarkedAt = now
	case now.Sub(s.endAt) >= sweepAge:
		s.endMarkedAt = now
	}
}

// noteArrival marks the end if an announced one is news, and reports that.
func (b *Tracker) noteArrival(end message.Position) (native bool) {
	b.mu.Lock()
	if native = end > b.state.End && b.state.Sending == nil; native {
		b.state.endMarkedAt = time.Now()
	}
	b.mu.Unlock()
	if native {
		b.Watchers.Wake()
	}
	return native
}

// noteChange marks the bounds if messages were removed or replaced between two reports. It reports whether
// a native client has written for a watcher.
func (b *Tracker) noteChange(previous, r report) (native bool) {
	b.mu.Lock()
	replaced := r.end == previous.end && r.removed == previous.removed && r.bytes != previous.bytes
	if replaced || r.removed != previous.removed && r.removed != b.state.Start {
		now := time.Now()
		b.state.startMarkedAt, b.state.endMarkedAt = now, now
	}
	native = r.end > max(previous.end, b.state.End) && b.state.Sending == nil
	b.mu.Unlock()
	return native && b.Watchers.Len() > 0
}

// reconcile marks the end if a report contradicts it, and wakes the watchers while a poll is
// due. One poll may not be enough, because it can reach a node that lags behind. reconcile
// returns true if nothing is left to do.
func (b *Tracker) reconcile(r report, now time.Time) (settled bool) {
	b.mu.Lock()
	if r.end > b.state.End || r.unexplained {
		b.state.endMarkedAt = now
	}
	// Only the first message tells whether native messages continue the log, or have refilled it.
	if r.unexplained || r.end > b.state.End && b.state.Sending == nil && now.Sub(b.state.StartAt) >= b.state.startTTL {
		b.state.startMarkedAt = now
	}
	known := !b.state.endAt.IsZero()
	endDue := r.end > b.state.End || r.unexplained || known && b.state.endAt.Before(b.state.endMarkedAt)
	startDue := !b.state.StartAt.IsZero() && b.state.StartAt.Before(b.state.startMarkedAt)
	// The writer wakes the watchers itself when its send is complete.
	wake := endDue && b.state.Sending == nil || startDue && now.Sub(b.state.StartAt) >= b.state.startTTL
	b.mu.Unlock()
	if wake {
		b.Watchers.Wake()
	}
	return !endDue && !startDue || !known && b.Watchers.Len() == 0
}

// EndConfirmedAt returns when the end of a snapshot was last known to be right.
func (b *Tracker) EndConfirmedAt(s State) time.Time {
	at, _ := b.stats.confirmedAt(s.endAt, s.endMarkedAt)
	return at
}

// StartConfirmedAt is that for the start.
func (b *Tracker) StartConfirmedAt(s State) time.Time {
	at, _ := b.stats.confirmedAt(s.StartAt, s.startMarkedAt)
	return at
}

// ConfirmStart describes the topic, if that can confirm the known start for less than its poll costs.
// After an error, the caller polls.
func (b *Tracker) ConfirmStart(ctx context.Context) {
	s, t, began := b.Snapshot(), b.stats, time.Now()
	if s.StartAt.Before(s.startMarkedAt) || s.startIsOld(began) || s.Loss != nil || s.firstSize <= int64(requestCost+len(t.partitions()))*descriptionBytes {
		return
	}
	backend.Waiting(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	if partitions := t.partitions(); len(partitions) > 0 && began.Sub(b.StartConfirmedAt(s)) >= s.startTTL {
		_, _ = t.describe(ctx, partitions)
	}
}
