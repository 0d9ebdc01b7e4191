package bounds

import (
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Iggy numbers messages by their position, and Kafka numbers records by their offset. A poll shows
// the positions at which a log starts and ends. The marks State.Head and State.Tail add the offsets.

// Numbering is how a partition's offsets follow from its positions.
type Numbering interface {
	// mark returns the mark at a position, if that needs no message, and known otherwise.
	mark(at message.Position, known message.Mark) message.Mark
	// minEnd returns a position that a log with a mark has reached, if it has reached an offset.
	minEnd(offset int64, known message.Mark) message.Position
	// save returns the changes that store a checkpoint of the offsets.
	save(b *Tracker, end metastore.BatchEnd) []journal.Change
}

// ByPosition is the Numbering of a log whose offsets are its positions.
type ByPosition struct{}

func (ByPosition) mark(at message.Position, _ message.Mark) message.Mark {
	return message.Mark{Position: at, Offset: int64(at)}
}

func (ByPosition) minEnd(offset int64, _ message.Mark) message.Position {
	return message.Position(offset)
}

func (ByPosition) save(*Tracker, metastore.BatchEnd) []journal.Change { return nil }

// ByMessage is the Numbering of a log whose messages hold their offsets. Its marks lag behind the
// positions until someone has read those messages, and called ObserveHead and ObserveTail.
type ByMessage struct{}

func (ByMessage) mark(_ message.Position, known message.Mark) message.Mark { return known }

func (ByMessage) minEnd(offset int64, known message.Mark) message.Position {
	if offset > known.Offset {
		return known.Position + 1
	}
	return known.Position
}

func (ByMessage) save(b *Tracker, end metastore.BatchEnd) []journal.Change {
	return []journal.Change{metastore.SetBatchEnd(b.who.ID, end)}
}

// loadTail begins with the stored checkpoint. Without one, the marks are those of an empty log.
func (b *Tracker) loadTail() {
	end, err := metastore.LoadBatchEnd(b.who.Meta, b.who.ID)
	if err != nil {
		b.who.Log.Error("ignoring the stored log end offset of a partition", zap.Error(err))
	}
	b.state.Tail, b.native = message.Mark{Position: end.Position, Offset: end.Offset, MaxTime: end.MaxTime}, end.Native
	b.state.loadedTail = end.Position
}

// tailCheckpoint returns the stored form of the tail; mu is held.
func (b *Tracker) tailCheckpoint() metastore.BatchEnd {
	tail := b.state.Tail
	return metastore.BatchEnd{Position: tail.Position, Offset: tail.Offset, MaxTime: tail.MaxTime, Native: b.native}
}

// tailUpTo returns the checkpoint of the tail, or the previous one if the tail is beyond a position.
func (b *Tracker) tailUpTo(end message.Position) metastore.BatchEnd {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.state.Tail.Position > end {
		return b.previousTail
	}
	return b.tailCheckpoint()
}

// OffsetUpTo returns an offset that the log has reached at the position of a Checkpoint.
func (b *Tracker) OffsetUpTo(end message.Position) int64 {
	return b.numbering.mark(end, message.Mark{Offset: b.tailUpTo(end).Offset}).Offset
}

// UnsavedTail returns the change that stores the offset at the position of a Checkpoint, unless the
// journal has it.
func (b *Tracker) UnsavedTail(end message.Position) []journal.Change {
	latest := b.tailUpTo(end)
	if latest.Position == 0 {
		return nil
	}
	if saved, _ := metastore.LoadBatchEnd(b.who.Meta, b.who.ID); latest.Position <= saved.Position {
		return nil
	}
	return b.numbering.save(b, latest)
}

// TailChanges returns the changes that store where a truncated log continues.
func (b *Tracker) TailChanges(at message.Mark) []journal.Change {
	return b.numbering.save(b, metastore.BatchEnd{Position: at.Position, Offset: at.Offset, MaxTime: at.MaxTime})
}

// RequireOffset records, before the first poll, that the log has had an end offset.
func (b *Tracker) RequireOffset(end int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.required = max(b.required, end)
	b.Checkpoint.Observe(b.numbering.minEnd(end, b.state.Tail))
}

// reachedOffset returns an end offset that the log has had; mu is held.
func (b *Tracker) reachedOffset() int64 {
	return max(b.state.Tail.Offset, b.required, b.Hidden.reachedOffset())
}

// KnownEndOffset returns the highest end offset that this process or the journal knows.
func (b *Tracker) KnownEndOffset() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(b.reachedOffset(), b.numbering.mark(b.knownEnd(), b.state.Tail).Offset)
}

// NativeMessages returns the number of messages that ObserveTail has been told of.
func (b *Tracker) NativeMessages() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.native
}

// ObserveNative records that there is a native message before the tail. ObserveTail misses those
// between the checkpoint and the last batch of a gateway that was killed.
func (b *Tracker) ObserveNative() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.native = max(b.native, 1)
}

// ObserveHead records the mark at the start of the log, as read after a number of truncations.
func (b *Tracker) ObserveHead(truncations int, head message.Mark) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.state.Truncations == truncations {
		b.state.Head = head
	}
}

// ObserveTail records a mark at or before the end of the log, and the number of native messages
// since the last one. It returns false instead if the log has had a higher offset. The next poll
// then finds a loss, unless the log turns out to be longer.
func (b *Tracker) ObserveTail(truncations int, tail message.Mark, native int64) (plausible bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := &b.state
	switch {
	case s.Truncations != truncations || tail.Position <= s.Tail.Position || tail.Position > s.End:
	case tail.Offset < b.reachedOffset():
		s.floor, s.endAt = max(s.floor, tail.Position+1), time.Time{}
		b.Checkpoint.Observe(tail.Position + 1)
		return false
	default:
		s.Tail, b.native = tail, b.native+native
		if !s.endAt.IsZero() {
			b.History.enter(tail.Offset)
		}
	}
	return true
}

// ObserveReadable records the last mark before a hole that hides the end of the log.
func (b *Tracker) ObserveReadable(truncations int, last message.Mark) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.state.Truncations == truncations && last.Position > b.state.Tail.Position {
		b.state.Tail = last
	}
}
