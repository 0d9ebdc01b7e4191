package logend

import (
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Numbering is how a partition's offsets follow from its positions. A poll's response shows only the position at
// which the log ends, and Kafka clients need the offset.
type Numbering int

const (
	// ByPosition is for a log with one record in each message. Its offsets are its positions.
	ByPosition Numbering = iota
	// ByMessage is for a log whose messages are batches, which hold their own offsets. If the end moves from
	// position 2 to 3, the tail stays at 2 until someone has read that batch, and called ObserveTail.
	ByMessage
)

// Mark returns the mark at a position, if that needs no message, and otherwise the last one that is known.
func (n Numbering) Mark(at message.Position, known message.Mark) message.Mark {
	if n == ByMessage {
		return known
	}
	return message.Mark{Position: at, Offset: int64(at)}
}

// Tail is the last known mark of a log, as a checkpoint stores it.
type Tail struct {
	message.Mark
	// Native counts the native clients' messages before the mark, which Kafka clients do not get in the batch format.
	Native int64
}

// offsets is what a Machine knows of the offsets at the end.
type offsets struct {
	numbering Numbering
	// tail is the last known mark, and earlier is what it was one checkpoint interval ago.
	tail, earlier Tail
	// loaded is the position of the tail that was loaded from the journal, or 0.
	loaded message.Position
	// required is the highest offset of Machine.Require.
	required int64
}

// at returns the mark at the position end if that needs no message, and otherwise the tail.
func (o *offsets) at(end message.Position) message.Mark { return o.numbering.Mark(end, o.tail.Mark) }

// reached returns an end offset that the log has had, given one that the journal proves.
func (o *offsets) reached(proven int64) int64 { return max(o.tail.Offset, o.required, proven) }

// minEnd returns a position that the log has reached if it has reached an offset.
func (o *offsets) minEnd(offset int64) message.Position {
	switch {
	case o.numbering == ByPosition:
		return message.Position(offset)
	case offset > o.tail.Offset:
		return o.tail.Position + 1
	}
	return o.tail.Position
}

// ShownTail returns the mark at Shown, or the last one that is known.
func (m *Machine) ShownTail() message.Mark { return m.offsets.at(m.Shown()) }

// TailUpTo returns the tail for a checkpoint at Durable or at Earlier.
func (m *Machine) TailUpTo(end message.Position) Tail {
	if m.offsets.tail.Position > end {
		return m.offsets.earlier
	}
	return m.offsets.tail
}

// TailRead reports whether the tail has moved since it was loaded from the journal. Until then, it is only the last
// checkpoint, and clients may have seen a higher offset.
func (m *Machine) TailRead() bool { return m.offsets.tail.Position != m.offsets.loaded }

// Native returns the number of native messages that the machine has been told of.
func (m *Machine) Native() int64 { return m.offsets.tail.Native }

// ObserveTail moves the tail to a mark at or before the end. more.Native is the number of native messages since the
// previous tail, and proven is Proof.Offset.
//
// A log can be as long as ever, and still have lost records: a server drops a batch of 100, and a late send of one
// record takes its position. So a mark is implausible if the log has had a higher offset. The floor then moves past
// it, and the next poll finds a loss, unless the log turns out to be longer.
func (m *Machine) ObserveTail(truncations int, more Tail, proven int64) (_ Actions, plausible bool) {
	tail := &m.offsets.tail
	switch {
	// Ignore a mark that is from before a truncation, is not after the known tail, or lies beyond the known end.
	case m.TruncationCount != truncations, more.Position <= tail.Position, more.Position > m.End:
		return Actions{}, true
	case more.Offset < m.offsets.reached(proven):
		m.raiseFloor(more.Position + 1)
		m.EndAt = time.Time{}
		return Actions{}, false
	}
	*tail = Tail{Mark: more.Mark, Native: tail.Native + more.Native}
	return Actions{EnterEpoch: !m.EndAt.IsZero(), Offset: tail.Offset}, true
}

// ObserveReadable moves the tail to the last mark that can be read, if unreadable messages hide the end of the log.
func (m *Machine) ObserveReadable(truncations int, last message.Mark) {
	if m.TruncationCount == truncations && last.Position > m.offsets.tail.Position {
		m.offsets.tail.Mark = last
	}
}

// ObserveNative records that there is at least one native message before the tail. After a gateway was killed,
// ObserveTail does not count those between its last checkpoint and its last batch.
func (m *Machine) ObserveNative() { m.offsets.tail.Native = max(m.offsets.tail.Native, 1) }
