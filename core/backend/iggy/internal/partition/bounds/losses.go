package bounds

import (
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Losses records that a log has lost records, and what becomes of that.
type Losses struct{ View }

// RequireOffset records that the log has had an end offset. The next poll compares it.
func (b Losses) RequireOffset(end int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.required = max(b.required, end)
	floor := b.numbering.minEnd(end, b.state.Tail)
	b.state.floor = max(b.state.floor, floor)
	b.checkpoint.Observe(floor)
}

// ForgetStart makes the next use poll the start of the log.
func (b Losses) ForgetStart() { Sends(b).ForgetStart() }

// KnownEnd returns the highest end that this process or the journal knows, or 0.
func (b Losses) KnownEnd() message.Position {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.knownEnd()
}

// KnownEndOffset returns the highest end offset that this process or the journal knows.
func (b Losses) KnownEndOffset() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(b.reachedOffset(), b.numbering.mark(b.knownEnd(), b.state.Tail).Offset)
}

func (b *shared) knownEnd() message.Position {
	saved, fenced := b.who.StoredNumber(metastore.KeyEnd, "log end offset"), b.hidden.FenceList().Latest().Position
	return max(message.Position(saved), fenced, b.checkpoint.Seen(), b.lineage.First.end(), b.numbering.minEnd(b.reachedOffset(), b.state.Tail))
}

// ObserveLoss records the error of a log that has lost records, and reports whether that is news.
func (b Losses) ObserveLoss(refusal error) (changed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	changed = b.state.Loss == nil
	b.state.Loss, b.state.lossAt = refusal, time.Now()
	return changed
}

// MarkLost records a loss from an offset on, and returns where all that is lost so far begins.
// noticed is for Lineage.Noticed.
func (b Losses) MarkLost(from message.Position, noticed uint64) message.Position {
	b.checkpoint.MarkLast()
	b.mu.Lock()
	defer b.mu.Unlock()
	l := &b.lineage
	if !l.Lost {
		l.Lost, l.From, l.Noticed = true, from, noticed
	}
	l.From = min(l.From, from)
	return l.From
}

// MarkPartlyRestored limits a loss to the offsets from end on, unless the lineage has changed since before.
func (b Losses) MarkPartlyRestored(before Lineage, end message.Position) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.lineage == before {
		b.lineage.From = end
	}
}

// MarkRestored ends a loss whose records are back.
func (b Losses) MarkRestored() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lineage, b.state.Loss = b.lineage.Restored(), nil
}

// Truncate records that a loss is accepted, and that the log continues at a mark.
func (b Losses) Truncate(at message.Mark) {
	b.mu.Lock()
	defer b.mu.Unlock()
	end := at.Position
	b.state.Truncate()
	b.state.End, b.state.floor = end, end
	b.state.endAt, b.state.Loss = time.Time{}, nil
	b.checkpoint.rewindEnd(end) // again, because another poll may have raised it
	b.state.Truncations++
	b.lineage, b.latest = b.lineage.Truncated(end), Landmark{}
	b.state.Tail, b.required, b.native, b.previousTail = at, 0, 0, metastore.BatchEnd{}
	b.history.enter(at.Offset)
}

// ConfirmEnd records that the log reaches the end of a hole that is accepted.
func (b Losses) ConfirmEnd(end message.Position) { b.confirmEnd(end) }
