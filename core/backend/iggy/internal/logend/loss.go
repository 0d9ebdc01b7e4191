package logend

import (
	"cmp"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file has the evidence of how long the log has been, and the events of a loss.

// Proof is what the journal shows of a log's length, besides its lineage and its tail. The log has reached the
// position End, and the offset Offset.
type Proof struct {
	End    message.Position
	Offset int64
}

// Reached returns the highest position and the highest offset that the log is known to have reached.
func (m *Machine) Reached(p Proof) (message.Position, int64) {
	offset := m.offsets.reached(p.Offset)
	end := max(p.End, m.Durable, m.Lineage.First.end(), m.offsets.minEnd(offset))
	return end, max(offset, m.offsets.at(end).Offset)
}

// LoadFloor sets the floor from what the journal shows. It is called before the first poll.
func (m *Machine) LoadFloor(p Proof) {
	reached, _ := m.Reached(p)
	m.floor = max(m.End, reached)
}

// Require records that the log has had a log end offset. If the next poll shows less, that is a loss.
func (m *Machine) Require(offset int64) {
	m.offsets.required = max(m.offsets.required, offset)
	m.raiseFloor(m.offsets.minEnd(offset))
}

// raiseFloor records that the log has certainly reached end, and that Iggy has saved it up to there.
func (m *Machine) raiseFloor(end message.Position) {
	m.floor = max(m.floor, end)
	m.ObserveDurable(end)
}

// ObserveDurable records that Iggy has saved the log up to a position.
func (m *Machine) ObserveDurable(end message.Position) { m.Durable = max(m.Durable, end) }

// NextInterval is called at each checkpoint. It makes the present Durable and tail the earlier ones.
func (m *Machine) NextInterval() { m.Earlier, m.offsets.earlier = m.Durable, m.offsets.tail }

// ObserveMessages updates the landmarks from the first and the last of some messages that the log has. leading is
// true if the log begins with those messages. Messages beyond the end do not count, because Iggy may not have saved them.
func (m *Machine) ObserveMessages(truncations int, first, last Landmark, leading bool) {
	if m.outdated(truncations) {
		return
	}
	if leading && first.Position < m.End {
		m.Lineage.First = first
	}
	if last.Position < m.End && last.Position >= max(m.latest.Position, m.Lineage.Last.Position) {
		m.latest = last
	}
}

// Latest returns the latest message that this gateway or the lineage knows, if any.
func (m *Machine) Latest() Landmark { return cmp.Or(m.latest, m.Lineage.Last) }

// KeepLatest adds the latest message to the lineage.
func (m *Machine) KeepLatest() { m.Lineage.Last = m.Latest() }

// RecordLoss notes in the lineage that the messages from a position on are lost. It returns the first lost position,
// which is lower if an earlier loss began before this one. noticed becomes Lineage.NoticedAt.
func (m *Machine) RecordLoss(from message.Position, noticed uint64) message.Position {
	m.KeepLatest()
	if d := m.Lineage.Dropped; d.Open() { // the log has not outlived that loss after all
		from, m.Lineage.Dropped = min(from, d.From), Dropped{}
	}
	if !m.Lineage.Lost {
		m.Lineage.Lost = true
		m.Lineage.FirstLost, m.Lineage.NoticedAt = from, noticed
	}
	m.Lineage.FirstLost = min(m.Lineage.FirstLost, from)
	return m.Lineage.FirstLost
}

// Refuse enters the state Lost, in which readers get refusal. It reports whether the log was served until now.
func (m *Machine) Refuse(refusal error, now time.Time) (news bool) {
	news = m.State() != Lost
	m.Refusal, m.RefusedAt = refusal, now
	return news
}

// RestoreUpTo records that the lost messages before end are back. It does nothing if the lineage is no longer
// before, which is the one that the caller has checked.
func (m *Machine) RestoreUpTo(before Lineage, end message.Position) {
	if m.Lineage == before {
		m.Lineage.FirstLost = end
	}
}

// Restore ends a loss whose records are back.
func (m *Machine) Restore() { m.Lineage, m.Refusal = m.Lineage.Restored(), nil }

// Rewind is called while a truncation to end is being committed. It keeps later checkpoints from storing the old,
// higher end again.
func (m *Machine) Rewind(end message.Position) { m.Durable, m.Earlier = end, end }

// Truncate ends a loss that is accepted. The log continues at a mark.
func (m *Machine) Truncate(at message.Mark) Actions {
	m.TruncationCount++
	m.End, m.floor = at.Position, at.Position
	m.EndAt, m.Refusal = time.Time{}, nil
	m.Rewind(at.Position) // again, because another poll may have raised it
	m.Lineage, m.latest = m.Lineage.Truncated(at.Position), Landmark{}
	m.offsets = offsets{numbering: m.offsets.numbering, tail: Tail{Mark: at}, loaded: m.offsets.loaded}
	return Actions{EnterEpoch: true, Offset: at.Offset}
}
