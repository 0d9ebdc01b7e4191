package logend

import (
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file has the evidence of how long the log has been, and the events of a loss.

// Proof is what the journal shows of a log besides its lineage and its tail: it has reached End, and Offset.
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

// LoadFloor precedes the first poll.
func (m *Machine) LoadFloor(p Proof) {
	reached, _ := m.Reached(p)
	m.floor = max(m.End, reached)
}

// Require takes an end offset that the log has had. The next poll compares it.
func (m *Machine) Require(offset int64) {
	m.offsets.required = max(m.offsets.required, offset)
	m.raiseFloor(m.offsets.minEnd(offset))
}

func (m *Machine) raiseFloor(end message.Position) {
	m.floor = max(m.floor, end)
	m.ObserveDurable(end)
}

// ObserveDurable takes a position up to which Iggy has saved the log.
func (m *Machine) ObserveDurable(end message.Position) { m.Durable = max(m.Durable, end) }

// NextInterval ends an interval between checkpoints.
func (m *Machine) NextInterval() { m.Earlier, m.offsets.earlier = m.Durable, m.offsets.tail }

// ObserveMessages takes the first and the last of some messages that the log has. leading is true if the log begins
// with them. Messages beyond the end do not count, as they may be unsaved.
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

// KeepLatest adds the latest message to the lineage.
func (m *Machine) KeepLatest() {
	if m.latest.Known() {
		m.Lineage.Last = m.latest
	}
}

// RecordLoss adds a loss from a position on to the lineage, and returns where all that is lost so far begins.
// noticed is for Lineage.NoticedAt.
func (m *Machine) RecordLoss(from message.Position, noticed uint64) message.Position {
	m.KeepLatest()
	if !m.Lineage.Lost {
		m.Lineage.Lost = true
		m.Lineage.FirstLost, m.Lineage.NoticedAt = from, noticed
	}
	m.Lineage.FirstLost = min(m.Lineage.FirstLost, from)
	return m.Lineage.FirstLost
}

// Refuse takes the error that readers get for a loss, and reports whether the log was served until now.
func (m *Machine) Refuse(refusal error, now time.Time) (news bool) {
	news = m.State() != Lost
	m.Refusal, m.RefusedAt = refusal, now
	return news
}

// RestoreUpTo limits a loss to the positions from end on, unless the lineage has changed since before.
func (m *Machine) RestoreUpTo(before Lineage, end message.Position) {
	if m.Lineage == before {
		m.Lineage.FirstLost = end
	}
}

// Restore ends a loss whose records are back.
func (m *Machine) Restore() { m.Lineage, m.Refusal = m.Lineage.Restored(), nil }

// Rewind keeps later checkpoints from storing more than the end of a truncation that is being committed.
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
