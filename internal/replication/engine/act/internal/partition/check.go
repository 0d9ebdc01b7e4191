package partition

import (
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file decides when the host must check the source for a lost tail, and handles the outcome.
//
// A source can lose its tail between any two fetches. Say that the position is 100, the source is restored from a
// backup that ends at 90, and producers fill it up to 120. A plain fetch from 100 would succeed, and the target would
// keep ten records that the source has replaced. But the restart has raised the leader epoch, so the source refuses
// a fetch that carries the old one. The host then checks, and finds that the old epoch ended at 90. A new run knows no
// old epoch, so its check compares the last copied records.

// maxFetchPause is the longest time without a fetch during which a machine trusts that nothing has happened on the
// source unnoticed, such as a restart or a change of delete.retention.ms.
const maxFetchPause = 10 * time.Second

// SourceListed brings the source's present offsets and leader epoch. If they hint at a lost tail, the source needs a
// new check.
type SourceListed struct{ Source cluster.Bounds }

func (e SourceListed) apply(m *Machine, _ time.Time) Actions {
	epochChanged := e.Source.LeaderEpoch != m.checkedEpoch
	logShrank := e.Source.LastStable < m.position()
	if epochChanged || logShrank {
		m.sourceChecked = false
	}
	return Actions{}
}

// Polled is how the host asks whether it must check the source. It does so before each fetch.
type Polled struct{}

func (Polled) apply(m *Machine, now time.Time) Actions {
	mayHaveRestartedUnnoticed := !m.knowsEpoch() && elapsed(m.fetchedAt, now) >= maxFetchPause
	if mayHaveRestartedUnnoticed {
		m.sourceChecked = false
	}
	if m.sourceChecked {
		return Actions{}
	}
	// A check compares the last copied records. So it waits until the machine is reconciled, which means that it has
	// learned which records the target's log ends with.
	if !m.isReconciled() {
		return Actions{}
	}
	return Actions{NextStep: CheckSource}
}

// knowsEpoch is false before the run's first check, and for a source without leader epochs.
func (m *Machine) knowsEpoch() bool { return m.checkedEpoch >= 0 }

// IsChecked reports whether the last check still holds, even if the machine has stopped.
func (m *Machine) IsChecked() bool { return m.sourceChecked }

// CheckedEpoch returns the source's leader epoch at the last check, or -1.
func (m *Machine) CheckedEpoch() int32 { return m.checkedEpoch }

// OffsetReachedInEpoch returns an offset that the source's log is known to have reached in the CheckedEpoch. If the
// source later says that this epoch ended earlier, it has lost records.
//
// The offset is usually the position, but the position can be ahead of what this run has seen. Say that an earlier run
// sends the records up to 110, and is killed. This run sees the source's log end at 100. Then the earlier run's request
// reaches the mirror, and moves the position to 110. Those ten records may be from an older epoch, so the result is 100.
func (m *Machine) OffsetReachedInEpoch() int64 { return min(m.highestLastStable, m.position()) }

// Checked is the outcome of a check. The Result has a StopCause if the source has lost its tail. It is Inconclusive if
// compaction has removed the last copied records, so that the host could not compare them.
type Checked struct {
	Source cluster.Bounds // the source's offsets and leader epoch at the check
	Result observe.TailCheck
}

func (e Checked) apply(m *Machine, now time.Time) Actions {
	if e.Result.StopCause != nil {
		return m.abandon(e.Result.StopCause)
	}
	var actions Actions
	// At a run's first check, and at every check of a source without leader epochs, there is no earlier epoch to compare
	// with. In both cases the source may have restarted unnoticed.
	mayHaveRestarted := !m.knowsEpoch() || m.checkedEpoch != e.Source.LeaderEpoch
	if e.Result.Inconclusive && mayHaveRestarted {
		// This check cannot rule out a lost tail, but a comparison of all keys on both sides can.
		actions.Entries = m.requestKeyComparison(e.Source.LastStable)
	}
	if !m.knowsEpoch() {
		m.fetchedAt = now // so that Polled does not ask for another check at once
		// The backlog is the records that are left to copy. The source may have restarted unnoticed, so the machine
		// no longer assumes that they are too young for compaction to have removed a tombstone.
		m.backlog.forgetAge()
	}
	m.sourceChecked = true
	m.checkedEpoch = e.Source.LeaderEpoch
	m.highestLastStable = e.Source.LastStable
	return actions
}

// abandon stops the machine after a lost tail, and stores that so that no later run continues.
func (m *Machine) abandon(cause error) Actions {
	m.stop(cause)
	entries := []state.Entry{&state.Stop{Partition: m.Name(), Reason: cause.Error()}}
	if m.IsMirror() {
		// The source may have been restored from a backup. This note keeps runs from copying its old ACLs, users and
		// committed offsets.
		entries = append(entries, state.NoteEntry(state.NoTopic, state.LostTailNote, m.Name().String()))
	}
	return Actions{Entries: entries}
}

// SourceFailed says that a check could not be made, or that fetched records cannot be read.
type SourceFailed struct{ Err error }

func (e SourceFailed) apply(m *Machine, now time.Time) Actions {
	return m.tolerate(now, sourceFailure(e.Err))
}
