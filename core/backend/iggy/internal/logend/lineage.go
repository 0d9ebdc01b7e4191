package logend

import (
	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// The length of a log does not show that it is still the same log. A native client can purge a topic,
// or delete a partition and add it again, and then write past the old end. The server gives no sign
// of either, so the gateway remembers messages that it has sent or polled anyway, and compares them.

// Landmark identifies one message of a log. The zero value stands for none.
type Landmark struct {
	Position message.Position `json:"offset"`
	ID       uuid.UUID        `json:"id"`
	// Appended is the server's time in µs, or 0 for a message that has not been polled. It is compared
	// too, because native clients may use the same IDs again.
	Appended uint64 `json:"appended,omitempty"`
}

// LandmarkOf returns the landmark of a polled message.
func LandmarkOf(m *message.Message) Landmark {
	return Landmark{Position: message.PositionOf(m), ID: uuid.UUID(m.Header.Id), Appended: m.Header.Timestamp}
}

// Known reports whether the landmark stands for a message.
func (l Landmark) Known() bool { return l != Landmark{} }

// Is reports whether a polled message is this one.
func (l Landmark) Is(polled Landmark) bool {
	return l.Position == polled.Position && l.ID == polled.ID && (l.Appended == 0 || l.Appended == polled.Appended)
}

// end returns the position that a log has reached if it has the message.
func (l Landmark) end() message.Position {
	if !l.Known() {
		return 0
	}
	return l.Position + 1
}

// Lineage is what the journal stores to recognize a log.
type Lineage struct {
	// First is the message with which the log began when it was last seen intact.
	First Landmark `json:"first,omitzero"`
	// Last is the latest message that was known at the last handover, shutdown or loss. Storing it
	// more often would multiply the size of a checkpoint.
	Last Landmark `json:"last,omitzero"`
	// Lost is true from the detection of a loss until it is accepted, or until the records are back.
	Lost bool `json:"lost,omitempty"`
	// FirstLost is the first lost position.
	FirstLost message.Position `json:"from,omitempty"`
	// NoticedAt is a time on the server's clock, in µs, at which the loss had not been noticed yet, or 0 if that
	// is unknown. A message that was written in place of a lost one after the loss was noticed has a later time.
	NoticedAt uint64 `json:"noticed,omitempty"`
	// Dropped is the latest loss that the log has outlived.
	Dropped Dropped `json:"dropped,omitzero"`
}

// Witness returns one of the lost messages, if any is known. It prefers First, because Last may be
// from the log that has replaced the lost one.
func (l Lineage) Witness() Landmark {
	for _, m := range []Landmark{l.First, l.Last} {
		if m.Known() && m.Position >= l.FirstLost {
			return m
		}
	}
	return Landmark{}
}

// Restored returns the lineage of a log whose lost records are back.
func (l Lineage) Restored() Lineage { return Lineage{First: l.First, Last: l.Last, Dropped: l.Dropped} }

// Truncated returns the lineage of a log whose loss is accepted, and which continues at the position end.
// It keeps First only if that message has survived. A log that outlives its loss keeps its landmarks, which show
// whether the lost messages have come back.
func (l Lineage) Truncated(end message.Position) Lineage {
	if l.Dropped.Open() {
		return l
	}
	// Padding may have moved the end beyond a first message that was lost.
	firstWasLost := l.Lost && l.First.Position >= l.FirstLost
	if l.First.Position >= end || firstWasLost {
		return Lineage{}
	}
	return Lineage{First: l.First}
}
