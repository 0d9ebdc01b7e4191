package logend

import "github.com/iggykafka/gateway/core/backend/iggy/message"

// After a crash, a single server 0.10 continues a topic that is not synced at a much higher position. It thus never
// reuses a position, even if the crash has lost the last messages. Until the next message arrives, the end that the
// server reports can differ from the log's end in two ways, which this file describes.

// Skipped is the positions from End up to Reported, which the server has skipped after its last message. It reports the
// end Reported nevertheless. The zero value stands for none.
type Skipped struct{ End, Reported message.Position }

// Dropped is the positions from From up to To, whose messages a crash has lost. The log's end stays at To, and readers
// skip them. The zero value stands for none. With only Resumed, the server has skipped the beginning of an empty log.
type Dropped struct {
	From message.Position `json:"from"`
	To   message.Position `json:"to"`
	// Resumed is the position of the first message after the crash, or 0 until a poll has shown that.
	Resumed message.Position `json:"resumed,omitempty"`
	// NoticedMs is when the loss was found, in ms since the epoch.
	NoticedMs int64 `json:"ms"`
}

// Open reports whether no message is known to follow the loss. A restored snapshot looks the same until then, and would
// give the lost positions to other messages.
func (d Dropped) Open() bool { return d.To > 0 && d.Resumed == 0 }

// EndsLog reports whether the loss is open, and the server's messages still end where it begins. A server reports the
// same for an empty log as for one whose only message is deleted, so the ends 0 and 1 both fit a From of 0 if empty is true.
func (d Dropped) EndsLog(stored message.Position, empty bool) bool {
	return d.Open() && (stored == d.From || empty && d.From == 0)
}

// LogStart returns the start of a log whose first message is at a position, or that is empty and ends there. If only the
// loss precedes that position, the log starts with the loss, so that a consumer that waits there is not out of range.
func (d Dropped) LogStart(first message.Position) message.Position {
	if d.Open() || d.Resumed == first {
		return min(first, d.From)
	}
	return first
}

// Skip records which positions the server has skipped at the end of the log.
func (m *Machine) Skip(s Skipped) { m.skipped = s }

// Stored returns the position after the server's last message, given the end that it reports. An end that is the floor
// stays, because clients may have seen it.
func (m *Machine) Stored(reported message.Position) message.Position {
	if reported == m.skipped.Reported && reported != m.floor {
		return m.skipped.End
	}
	return reported
}

// Meant returns the end of the log, given the one in the server's statistics.
func (m *Machine) Meant(reported message.Position) message.Position {
	stored := m.Stored(reported)
	if d := m.Lineage.Dropped; d.EndsLog(stored, stored == 1) {
		return d.To
	}
	return stored
}

// Vacant returns the end of the skipped or dropped positions that include at. found is false if there are none.
func (m *Machine) Vacant(at message.Position) (next message.Position, found bool) {
	if d := m.Lineage.Dropped; d.From <= at && at < d.To {
		return d.To, true
	}
	return m.skipped.Reported, m.skipped.End <= at && at < m.skipped.Reported
}

// Drop notes a loss that the log outlives. Truncate has to follow, at the log's former end.
func (m *Machine) Drop(d Dropped) {
	m.KeepLatest()
	m.Lineage.Dropped = d
}

// Resume records the first message after an open loss, unless the lineage has another loss by now.
func (m *Machine) Resume(d Dropped, first message.Position) {
	if m.Lineage.Dropped == d {
		m.Lineage.Dropped.Resumed = first
	}
}
