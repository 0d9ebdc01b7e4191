package partition

import (
	"fmt"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file decides when the keys of both sides must be compared, and stores the result. If compaction removes a
// tombstone before it is copied, the target keeps a key that the source has deleted. A machine that cannot rule this
// out stores that its keys are unknown, and the run's status then does not call the partition safe. Package keys later
// compares the latest value of each key in the background. If any differ, the keys are stale. Otherwise they are known
// again.
//
// The copying goes on meanwhile. Say that a comparison covers the offsets below 100, and that the machine requests
// another for a gap at 120 before the first has ended. The first is then outdated: equal keys say nothing of the second
// gap. So the keys stay unknown, and another comparison follows.

// keyComparison is what one run knows of its comparisons.
type keyComparison struct {
	// waitsForOffset is the source's last stable offset at the latest request, and so lies beyond the gap.
	waitsForOffset int64
	running        bool
	outdated       bool // a new request has come since the latest comparison began
	completedOnce  bool
}

// requestKeyComparison asks for a comparison that covers the source's records below lastStable. It returns the entry
// that marks the keys as unknown, unless they are unknown or stale already.
func (m *Machine) requestKeyComparison(lastStable int64) []state.Entry {
	m.keys.waitsForOffset = lastStable
	if m.keys.running {
		m.keys.outdated = true
	}
	if m.Stored.HasStaleKeys || m.Stored.KeysUnknown() {
		return nil
	}
	return []state.Entry{m.keysUnknownEntry()}
}

// keysUnknownEntry returns a KeyStatus without a time at which the keys were known.
func (m *Machine) keysUnknownEntry() state.Entry { return &state.KeyStatus{Partition: m.Name()} }

// KeyComparisonDue reports whether a comparison should begin now. So that a single one covers all gaps, it waits until
// the machine has reached the source offset that the run has set as its goal, or an open transaction before that.
//
// following is true if the run goes on beyond that goal. Say that the goal was 100, and that the machine meets a gap at
// 120 while the source's last stable offset is 500. The comparison then waits for the position 500.
func (m *Machine) KeyComparisonDue(following bool) bool {
	if following && m.position() < m.keys.waitsForOffset {
		return false
	}
	caughtUp := m.CheckedAndRunning() && m.position() >= m.ReadableAim()
	if !caughtUp || m.keys.running {
		return false
	}
	// Each run compares stale keys once, because new records for those keys may have made both sides equal again.
	staleKeysNeedRecheck := m.Stored.HasStaleKeys && !m.keys.completedOnce
	return m.Stored.KeysUnknown() || staleKeysNeedRecheck
}

// ComparingKeys says that a comparison of the records copied so far has begun. It ends with KeysCompared or
// KeysNotCompared.
type ComparingKeys struct{}

func (ComparingKeys) apply(m *Machine, _ time.Time) Actions {
	m.keys.running = true
	m.keys.outdated = false
	return Actions{}
}

// KeysCompared is the result of a comparison. It counts the keys whose latest value differs, or that only one side has.
type KeysCompared struct{ DifferentCount int64 }

func (e KeysCompared) apply(m *Machine, now time.Time) Actions {
	var result state.Entry
	switch {
	case e.DifferentCount > 0:
		result = &state.Stale{Partition: m.Name()}
	case m.keys.outdated:
		result = m.keysUnknownEntry()
	default:
		result = &state.KeyStatus{Partition: m.Name(), KnownAtMs: now.UnixMilli()}
	}
	m.keys.running = false
	m.keys.completedOnce = true
	return Actions{Entries: []state.Entry{result}}
}

// KeysNotCompared says that a comparison has failed with Err. If Err is nil, the result was discarded because the
// target has changed meanwhile. In both cases the keys still need a comparison.
type KeysNotCompared struct{ Err error }

func (e KeysNotCompared) apply(m *Machine, now time.Time) Actions {
	m.keys.running = false
	if e.Err == nil {
		return Actions{}
	}
	return m.tolerate(now, sourceFailure(fmt.Errorf("its keys cannot be compared: %w", e.Err)))
}

// TargetStillHas reports whether the target still has the records below comparedEnd, which a background comparison has
// read. It does not if its log has become shorter, or if the topic has been deleted and copied again.
func (m *Machine) TargetStillHas(current *state.State, comparedEnd int64) bool {
	sameCopy := current.Partition(m.Name()) == m.Stored // a new copy gets a new object in the state
	return sameCopy && m.Stored.TargetEnd >= comparedEnd
}

// FollowsLogStart reports whether the target will also delete the records below the source's log start offset, as a
// mirror or a topic with cleanup.policy=delete does. A comparison can then ignore a key that is only in those records.
func (m *Machine) FollowsLogStart() bool { return m.cleanup.Deletes || m.IsMirror() }
