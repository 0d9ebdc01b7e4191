package bounds

import (
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/clock"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Polls takes what the responses to polls show.
type Polls struct{ View }

// PollStart is what was known about the log when a request began.
type PollStart struct {
	Floor       message.Position
	Truncations int
	Lineage     Lineage
	Began       time.Time
	// Synced is true if a barrier has ruled out a stale response.
	Synced bool
}

// BeginPoll is called before a poll is sent.
func (b Polls) BeginPoll() PollStart { return b.beginPoll() }

func (b *shared) beginPoll() PollStart {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.state.floorLoaded {
		b.state.floorLoaded, b.state.floor = true, max(b.state.End, b.knownEnd())
	}
	return PollStart{Floor: b.state.floor, Truncations: b.state.Truncations, Lineage: b.lineage, Began: time.Now()}
}

// MinEnd returns the position below which the log cannot end.
func (b Polls) MinEnd() message.Position { return b.BeginPoll().Floor }

// ObserveEnd records a log end offset that the server has shown. It returns false instead
// if a loss was found or accepted since the request began.
func (b Polls) ObserveEnd(before PollStart, end message.Position, certain bool) bool {
	b.mu.Lock()
	if b.state.Truncations != before.Truncations || b.lineage.Lost {
		b.mu.Unlock()
		return false
	}
	b.state.Loss = nil
	grew := b.state.advance(end)
	if tail := b.numbering.mark(b.state.End, b.state.Tail); certain && tail.Position == b.state.End {
		b.history.enter(tail.Offset)
	}
	if certain && (end == b.state.End || b.state.Frozen) && before.Began.After(b.state.endAt) {
		b.state.endAt = before.Began
	}
	if grew {
		b.checkpoint.Observe(end)
	}
	wake := grew && b.state.Sending == nil // otherwise EndSend does it
	b.mu.Unlock()
	if wake {
		b.watchers.Wake()
	}
	return true
}

// NoteCompared records that a poll from the start has found the known log.
func (b Polls) NoteCompared(before PollStart) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state.Compare(before.Began)
}

// CheckContinuity marks the start if a response that lacks the log's first message may be from a log that was
// purged and refilled between two checks of the statistics. first is that of the response, if it has any.
//
// A log that is longer than the gateway's own writes explain may be such a one. So may any other, unless it still
// has a message that it had when its start was last compared. The clock can only spare a poll: a mark
// costs at most one for each poll of a reader. Consumers at the end leave all this to the poller, because
// they must not wait for another poll.
func (b Polls) CheckContinuity(end message.Position, first Landmark, c *clock.Clock) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s, now := &b.state, time.Now()
	if b.watchers.Len() > 0 || now.Sub(s.watchedAt) < logstart.MinTTL {
		return
	}
	longer := end > s.End && s.Sending == nil
	// Each node of a cluster has its own clock.
	unproven := first.Known() && first.Position < s.End && (b.stats.StaleReads || !c.Precedes(first.Appended, s.ComparedAt()))
	if longer || unproven {
		s.Doubt(now)
	}
}

// ObserveStart records the start that a poll has shown. It is limited to the end, in case
// the log was truncated meanwhile.
func (b Polls) ObserveStart(start message.Position, first logstart.FirstMessage, polledAt time.Time) Extent {
	b.mu.Lock()
	bounds := Extent{Start: min(start, b.state.End), End: b.state.End}
	moved := b.state.Observe(bounds.Start, first, polledAt)
	b.mu.Unlock()
	if moved {
		b.watchers.Wake()
	}
	return bounds
}

// ConfirmEnd records a log end that is certain at this moment.
func (b Polls) ConfirmEnd(end message.Position) { b.confirmEnd(end) }

func (b *shared) confirmEnd(end message.Position) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state.advance(end)
	if end == b.state.End {
		b.state.endAt = time.Now()
	}
}

// observeMessages notes the first and the last of some messages that the log has. leading is true if
// the log begins with them. Messages beyond the known end do not count, as they may be unsaved.
func (b *shared) observeMessages(truncations int, first, last Landmark, leading bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.state.Truncations != truncations || b.lineage.Lost {
		return
	}
	if first.Position < b.state.End && (leading || !b.lineage.First.Known() && !b.state.StartAt.IsZero() && first.Position == b.state.Start) {
		b.lineage.First = first
	}
	if last.Position < b.state.End && last.Position >= max(b.latest.Position, b.lineage.Last.Position) {
		b.latest = last
	}
}

// ObserveMessages notes the first and the last message of a response. leading is true if the log
// begins with them.
func (b Polls) ObserveMessages(truncations int, first, last Landmark, leading bool) {
	b.observeMessages(truncations, first, last, leading)
}
