package bounds

import (
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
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
	save(id backend.Partition, end metastore.BatchEnd) []journal.Change
}

// ByPosition is the Numbering of a log whose offsets are its positions.
type ByPosition struct{}

func (ByPosition) mark(at message.Position, _ message.Mark) message.Mark {
	return message.Mark{Position: at, Offset: int64(at)}
}

func (ByPosition) minEnd(offset int64, _ message.Mark) message.Position {
	return message.Position(offset)
}

func (ByPosition) save(backend.Partition, metastore.BatchEnd) []journal.Change { return nil }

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

func (ByMessage) save(id backend.Partition, end metastore.BatchEnd) []journal.Change {
	return []journal.Change{metastore.SetBatchEnd(id, end)}
}

// loadTail begins with the stored checkpoint. Without one, the marks are those of an empty log.
func (b *shared) loadTail() {
	end, err := metastore.LoadBatchEnd(b.who.Meta, b.who.ID)
	if err != nil {
		b.who.Log.Error("ignoring the stored log end offset of a partition", zap.Error(err))
	}
	b.state.Tail, b.native = message.Mark{Position: end.Position, Offset: end.Offset, MaxTime: end.MaxTime}, end.Native
	b.state.loadedTail = end.Position
}

// tailCheckpoint returns the stored form of the tail; mu is held.
func (b *shared) tailCheckpoint() metastore.BatchEnd {
	tail := b.state.Tail
	return metastore.BatchEnd{Position: tail.Position, Offset: tail.Offset, MaxTime: tail.MaxTime, Native: b.native}
}

// tailUpTo returns the checkpoint of the tail, or the previous one if the tail is beyond a position.
func (b *shared) tailUpTo(end message.Position) metastore.BatchEnd {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.state.Tail.Position > end {
		return b.previousTail
	}
	return b.tailCheckpoint()
}

// reachedOffset returns an end offset that the log has had; mu is held.
func (b *shared) reachedOffset() int64 {
	return max(b.state.Tail.Offset, b.required, b.hidden.reachedOffset())
}

// Marks takes the offsets that a format has found at the bounds.
type Marks struct{ View }

// ObserveHead records the mark at the start of the log, as read after a number of truncations.
func (b Marks) ObserveHead(truncations int, head message.Mark) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.state.Truncations == truncations {
		b.state.Number(head)
	}
}

// ObserveTail records a mark at or before the end of the log, and the number of native messages
// since the last one. It returns false instead if the log has had a higher offset. The next poll
// then finds a loss, unless the log turns out to be longer.
func (b Marks) ObserveTail(truncations int, tail message.Mark, native int64) (plausible bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := &b.state
	switch {
	case s.Truncations != truncations || tail.Position <= s.Tail.Position || tail.Position > s.End:
	case tail.Offset < b.reachedOffset():
		s.floor, s.endAt = max(s.floor, tail.Position+1), time.Time{}
		b.checkpoint.Observe(tail.Position + 1)
		return false
	default:
		s.Tail, b.native = tail, b.native+native
		if !s.endAt.IsZero() {
			b.history.enter(tail.Offset)
		}
	}
	return true
}

// ObserveReadable records the last mark before a hole that hides the end of the log.
func (b Marks) ObserveReadable(truncations int, last message.Mark) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.state.Truncations == truncations && last.Position > b.state.Tail.Position {
		b.state.Tail = last
	}
}

// ObserveNative records that there is a native message before the tail. ObserveTail misses those
// between the checkpoint and the last batch of a gateway that was killed.
func (b Marks) ObserveNative() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.native = max(b.native, 1)
}

// NativeMessages returns the number of messages that ObserveTail has been told of.
func (b Marks) NativeMessages() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.native
}
