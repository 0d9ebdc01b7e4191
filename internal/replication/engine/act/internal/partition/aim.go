package partition

import (
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file tracks a machine's aim, the source offset that it must reach to have caught up.
//
// A run copies only committed records, so an open transaction can hide a part of what it aims at. Say that the
// source's log ends at 100 when the run starts, and a transaction is open at 80. The aim is 100, but the readable aim
// is 80. When the transaction has ended, the next review raises that to 100.

// longTransaction is how long a transaction may be open before the user is told that the run waits for it.
const longTransaction = 3 * time.Second

type aim struct {
	end, readableEnd int64       // the aim, and the readable aim
	oldestOpen       transaction // zero if no transaction is open
}

// transaction is an open transaction on the source.
type transaction struct {
	firstOffset int64
	firstSeenAt time.Time
}

func (t transaction) exists() bool { return !t.firstSeenAt.IsZero() }

// Aimed sets the aim to End. The readable aim follows in the next review.
type Aimed struct{ End int64 }

func (e Aimed) apply(m *Machine, _ time.Time) Actions {
	m.aim.end = e.End
	return Actions{}
}

// Observed brings what a review has read of the source. The machine updates its aim and the topic's cleanup policy, and
// asks for a new check if the offsets or the leader epoch hint at a lost tail.
type Observed struct {
	At      time.Time // when the review began
	Source  cluster.Bounds
	Cleanup Cleanup
}

func (e Observed) apply(m *Machine, now time.Time) Actions {
	m.aim.update(e.At, e.Source)
	m.setCleanup(e.Cleanup)
	return SourceListed{e.Source}.apply(m, now)
}

func (a *aim) update(seenAt time.Time, source cluster.Bounds) {
	// A log that has become shorter may never reach the old aim, or the old readable aim.
	a.end = min(a.end, source.End)
	a.readableEnd = min(a.end, max(a.readableEnd, source.LastStable))

	// If a transaction is open, the oldest one begins at the last stable offset.
	noneOpen := source.LastStable == source.End
	seenBefore := a.oldestOpen.exists() && a.oldestOpen.firstOffset == source.LastStable
	if noneOpen {
		a.oldestOpen = transaction{}
	} else if !seenBefore {
		a.oldestOpen = transaction{firstOffset: source.LastStable, firstSeenAt: seenAt}
	}
}

// Aim returns the source offset that the machine must reach to have caught up.
func (m *Machine) Aim() int64 { return m.aim.end }

// ReadableAim returns the part of the Aim that no open transaction hides.
func (m *Machine) ReadableAim() int64 { return m.aim.readableEnd }

// ShortOfAim reports whether the machine has neither stopped nor reached its Aim.
func (m *Machine) ShortOfAim() bool { return m.stopErr == nil && m.position() < m.aim.end }

// StoppedOrCaughtUp reports whether the machine has stopped, or has reached its ReadableAim on a checked source.
func (m *Machine) StoppedOrCaughtUp() bool {
	caughtUp := m.sourceChecked && m.position() >= m.aim.readableEnd
	return m.stopErr != nil || caughtUp
}

// WaitsForTransaction reports whether the machine has copied all records before a transaction that has long been open.
func (m *Machine) WaitsForTransaction(now time.Time) bool {
	open := m.aim.oldestOpen
	if m.stopErr != nil || !open.exists() {
		return false
	}
	return m.position() >= open.firstOffset && now.Sub(open.firstSeenAt) > longTransaction
}
