package partition

import (
	"fmt"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file decides when the keys of both sides must be compared, and stores the result. If compaction removes a
// tombstone before it is copied, the target keeps a key that the source has deleted. Package keys finds such keys: it
// compares the latest value of each key in the background, while the copying goes on.
//
// The state topic has one of three results for a partition, which outlives the run:
//
//	known    nothing suggests that the sides differ, so no comparison is due
//	unknown  a tombstone may have been missed, so the partition does not count as safe, and a comparison is due
//	stale    a comparison has found a difference; each run compares once more, because new records may have repaired it

// keyComparison is what one run knows of its comparisons.
type keyComparison struct {
	phase comparisonPhase
	// waitsForOffset is the source's last stable offset at the latest request, and so lies beyond the gap.
	waitsForOffset int64
	completedOnce  bool // this run has had a result
}

type comparisonPhase int

const (
	notComparing comparisonPhase = iota
	comparing
	// Say that a comparison covers the offsets below 100, and that the machine requests another for a gap at 120 before
	// the first has ended. The first is then outdated: equal keys say nothing of the second gap. So the keys stay
	// unknown, and another comparison follows.
	comparingOutdated
)

// requestKeyComparison asks for a comparison that covers the source's records below lastStable. It returns the entry
// that marks the keys as unknown, unless they are unknown or stale already.
func (m *Machine) requestKeyComparison(lastStable int64) []state.Entry {
	m.keys.waitsForOffset = lastStable
	if m.keys.phase == comparing {
		m.keys.phase = comparingOutdated
	}
	if m.Stored.HasStaleKeys || m.Stored.KeysUnknown() {
		return nil
	}
	return []state.Entry{m.keysUnknownEntry()}
}

// keysUnknownEntry returns a KeyStatus without a time at which the keys were known.
func (m *Machine) keysUnknownEntry() state.Entry { return &state.KeyStatus{Partition: m.Name()} }

// KeyComparisonDue reports whether a comparison should begin now. So that a single one covers all gaps, it waits until
// the machine has reached its aim, or an open transaction before that.
//
// following is true if the run goes on beyond the aim. Say that the aim was 100, and that the machine meets a gap at
// 120 while the source's last stable offset is 500. The comparison then waits for the position 500.
func (m *Machine) KeyComparisonDue(following bool) bool {
	if following && m.position() < m.keys.waitsForOffset {
		return false
	}
	caughtUp := m.CheckedAndRunning() && m.position() >= m.ReadableAim()
	if !caughtUp || m.keys.phase != notComparing {
		return false
	}
	staleKeysNeedRecheck := m.Stored.HasStaleKeys && !m.keys.completedOnce
	return m.Stored.KeysUnknown() || staleKeysNeedRecheck
}

// ComparingKeys says that a comparison of the records copied so far has begun. It ends with KeysCompared or
// KeysNotCompared.
type ComparingKeys struct{}

func (ComparingKeys) apply(m *Machine, _ time.Time) Actions {
	m.keys.phase = comparing
	return Actions{}
}

// KeysCompared is the result of a comparison. It counts the keys whose latest value differs, or that only one side has.
type KeysCompared struct{ DifferentCount int64 }

func (e KeysCompared) apply(m *Machine, now time.Time) Actions {
	var result state.Entry
	switch {
	case e.DifferentCount > 0:
		result = &state.Stale{Partition: m.Name()}
	case m.keys.phase == comparingOutdated:
		result = m.keysUnknownEntry()
	default:
		result = &state.KeyStatus{Partition: m.Name(), KnownAtMs: now.UnixMilli()}
	}
	m.keys.phase = notComparing
	m.keys.completedOnce = true
	return Actions{Entries: []state.Entry{result}}
}

// KeysNotCompared says that a comparison has failed with Err. If Err is nil, the result was discarded because the
// target has changed meanwhile. In both cases the keys still need a comparison.
type KeysNotCompared struct{ Err error }

func (e KeysNotCompared) apply(m *Machine, now time.Time) Actions {
	m.keys.phase = notComparing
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
