package logend

import (
	"math"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// State says how far the end can be trusted. The package's comment describes each.
type State int

const (
	Unknown State = iota
	Confirmed
	Doubted
	Lost
)

// notHeld is Machine.heldAt while readers may see the whole log.
const notHeld = math.MaxInt64

// Machine is the end of one log. Its fields change only through its methods, and a copy is a snapshot.
type Machine struct {
	// End is the position after the last known message. EndAt is when that was last certain to be the log's end,
	// or the zero time if the end is unknown.
	End       message.Position
	EndAt     time.Time
	doubtedAt time.Time // when the last sign came that the end has changed

	floor message.Position
	// Durable is the highest end that Iggy has certainly saved, which the journal may therefore demand of it.
	// Earlier is what Durable was one checkpoint interval ago.
	Durable, Earlier message.Position

	// Refusal is the error for a loss that nobody has accepted, as last seen at RefusedAt.
	Refusal         error
	RefusedAt       time.Time
	TruncationCount int // how many truncations have been accepted
	// Lineage is stored in the journal. latest is the last known message, and is only in memory until KeepLatest.
	Lineage Lineage
	latest  Landmark
	skipped Skipped

	// Sending is true between BeginSend and EndSend, and SendBase is the first offset of that send. Frozen and Fencing
	// each stop End from advancing; see Freeze and Fence. heldAt is the position from which Hold hides messages from
	// readers, or notHeld.
	Sending, Frozen, Fencing bool
	SendBase                 int64
	heldAt                   message.Position
	// announced is the highest end that the server has announced during the send in flight.
	announced message.Position

	offsets offsets
}

// Actions are what the host has to do after an event.
type Actions struct {
	// Wake wakes the consumers that wait for the partition.
	Wake bool
	// With EnterEpoch, the log certainly ends at Offset, so a new leader epoch can begin there.
	EnterEpoch bool
	Offset     int64
}

// New returns a machine in the state Unknown, with what the journal has. The zero values are those of an empty log.
func New(n Numbering, lineage Lineage, stored Tail) Machine {
	return Machine{Lineage: lineage, heldAt: notHeld, offsets: offsets{numbering: n, tail: stored, loaded: stored.Position}}
}

// State returns the current state.
func (m *Machine) State() State {
	switch {
	case m.Refusal != nil:
		return Lost
	case m.EndAt.IsZero():
		return Unknown
	case m.EndDoubted():
		return Doubted
	}
	return Confirmed
}

// EndKnown reports whether the state is Confirmed or Doubted.
func (m *Machine) EndKnown() bool { return m.State() != Unknown && m.State() != Lost }

// EndDoubted reports whether a doubt is later than the last confirmation, in whichever state.
func (m *Machine) EndDoubted() bool { return m.EndAt.Before(m.doubtedAt) }

// Shown returns the end of the messages that readers may get.
func (m *Machine) Shown() message.Position { return min(m.End, m.heldAt) }

// Foreign reports whether only another writer can have made the log reach an end.
func (m *Machine) Foreign(end message.Position) bool { return end > m.End && !m.Sending }

// PollStart is what was known about the log when a request began.
type PollStart struct {
	Floor           message.Position
	TruncationCount int
	Lineage         Lineage
	Began           time.Time
	// Synced is true if a barrier has ruled out a stale response.
	Synced bool
}

// BeginPoll returns what the response to a request that begins now has to be compared with.
func (m *Machine) BeginPoll(now time.Time) PollStart {
	return PollStart{Floor: m.floor, TruncationCount: m.TruncationCount, Lineage: m.Lineage, Began: now}
}

// Observe records the end that the response to a poll shows. The caller has checked that it reaches the poll's floor.
// If certain is false, the log may be longer, so the end can advance but is not confirmed. counts is false if the
// response was ignored, because a loss was found or accepted since the poll began.
func (m *Machine) Observe(poll PollStart, end message.Position, certain bool) (todo Actions, counts bool) {
	if m.outdated(poll.TruncationCount) {
		return todo, false
	}
	m.Refusal = nil
	if m.advance(end) {
		m.ObserveDurable(end)
		todo.Wake = !m.Sending
	}
	if !certain {
		return todo, true
	}
	// The poll confirms the end if it shows the same one. It also confirms a frozen end, which is meant to differ from
	// the server's.
	if (end == m.End || m.Frozen) && poll.Began.After(m.EndAt) {
		m.EndAt = poll.Began
	}
	tail := m.offsets.at(m.End)
	todo.EnterEpoch, todo.Offset = tail.Position == m.End, tail.Offset
	return todo, true
}

// outdated reports whether a request's results must be dropped. truncations is the TruncationCount at its beginning.
func (m *Machine) outdated(truncations int) bool {
	return m.TruncationCount != truncations || m.Lineage.Lost
}

// Confirm records an end that is certain at this moment, such as the end of a send, and that readers may see.
func (m *Machine) Confirm(end message.Position, now time.Time) {
	m.advance(end)
	if end == m.End {
		m.EndAt = now
	}
}

// advance raises the end and the floor to end, unless Freeze or Fence has stopped the end.
func (m *Machine) advance(end message.Position) (grew bool) {
	if m.Frozen || m.Fencing {
		return false
	}
	grew = end > m.End
	m.End = max(m.End, end)
	m.floor = max(m.floor, m.End)
	return grew
}

// Doubt records a sign that the end has changed.
func (m *Machine) Doubt(now time.Time) { m.doubtedAt = now }

// Announce handles an end that the server has announced. If another writer must have caused it, the known end is
// doubted, and the consumers wake up to poll. During a send, only EndSend can tell.
func (m *Machine) Announce(end message.Position, now time.Time) Actions {
	if m.Sending {
		m.announced = max(m.announced, end)
	}
	if !m.Foreign(end) {
		return Actions{}
	}
	m.Doubt(now)
	return Actions{Wake: true}
}

// Report is what the server's statistics say about the end.
type Report struct {
	End message.Position
	// Unexplained is true if the partition is missing, or shorter than it is known to be.
	Unexplained bool
	// Changed is true if the report differs from the one before, until it is reconciled.
	Changed bool
}

// News reports whether a report justifies a new doubt while the end is already doubted. Without news, a new doubt
// would only keep the poll in flight from confirming the end.
func (r Report) News() bool { return r.Changed || r.Unexplained }

// Reconcile doubts the end if a report contradicts it, and wakes the consumers while a poll is due. One poll may not
// be enough, because it can reach a node that lags behind.
func (m *Machine) Reconcile(r Report, now time.Time) (_ Actions, pollDue bool) {
	contradicts := r.End > m.End || r.Unexplained
	if contradicts && (r.News() || !m.EndDoubted()) {
		m.Doubt(now)
	}
	// A poll is also due if an earlier doubt about a known end is still open. A zero EndAt means an unknown end.
	pollDue = contradicts || !m.EndAt.IsZero() && m.EndDoubted()
	return Actions{Wake: pollDue && !m.Sending}, pollDue
}

// BeginSend tells readers that the offsets from base on are about to be in the cache.
func (m *Machine) BeginSend(base int64) { m.Sending, m.SendBase = true, base }

// EndSend tells them that the batches are there, or that the send has failed. It doubts the end if the server has
// announced more than the send explains.
func (m *Machine) EndSend(now time.Time) Actions {
	todo := Actions{Wake: m.Sending}
	if m.announced > m.End {
		m.Doubt(now)
	}
	m.Sending, m.announced = false, 0
	return todo
}

// Freeze stops the end, or lets it move again. The end must stand still from the start of a send until it is known
// that the server has saved the messages. Otherwise consumers would get records that can still disappear, and their
// disappearance would count as a loss.
func (m *Machine) Freeze(frozen bool) { m.Frozen = frozen }

// FreezeAt advances the end to a position, and freezes it there.
func (m *Machine) FreezeAt(end message.Position) {
	m.Frozen = false
	m.advance(end)
	m.Frozen = true
}

// Fence stops the end until the journal has a new fence there, or lets it move again. Unlike a frozen end, it is not
// confirmed by a poll that shows more.
func (m *Machine) Fence(fencing bool) { m.Fencing = fencing }

// Hold lets the end move, but hides from readers what is appended from now on, because it may still be discarded.
func (m *Machine) Hold() { m.heldAt = m.End }

// Unhold ends Hold.
func (m *Machine) Unhold() Actions {
	m.heldAt = notHeld
	return Actions{Wake: true}
}
