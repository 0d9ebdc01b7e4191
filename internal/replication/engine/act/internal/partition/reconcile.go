package partition

import (
	"errors"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file reconciles a translated copy with its target during a review. The target's tail is what its log has after
// the last record that is known to be copied. The tail is normally empty. But it can hold a pending batch, if a run was
// killed before it had stored the response, or the records of another producer.
//
// A mirror needs none of this. Nothing else can write to it, and what it loses is copied again.

// isReconciled reports whether the machine knows what the target's log ends with.
func (m *Machine) isReconciled() bool { return m.IsMirror() || m.reconciledEnd > notReconciled }

// TargetListed brings the target's log start and end offsets. The machine asks the host to read the tail in the run's
// first review, and again whenever the log ends at an unexpected offset.
type TargetListed struct{ Target cluster.Bounds }

func (e TargetListed) apply(m *Machine, _ time.Time) Actions {
	// A partition is abandoned for good once its source has lost copied records. If an earlier run has found that,
	// this machine has yet to stop, and takes the reason from the state topic.
	if m.State() == Abandoned {
		return m.stop(errors.New(m.Stored.StopReason))
	}
	if m.stopErr != nil || m.IsMirror() {
		return Actions{}
	}
	if err := observe.CheckFirstRecordKept(m.Stored, e.Target); err != nil {
		return m.stop(err)
	}
	tailIsEmpty := e.Target.End == m.Stored.TargetEnd
	tailIsUnchanged := e.Target.End == m.reconciledEnd
	if m.isReconciled() && (tailIsEmpty || tailIsUnchanged) {
		return Actions{}
	}
	return Actions{NextStep: ReadTargetTail}
}

// TailRead brings what the host has found in the tail. A pending batch that is there counts as copied. The tail has a
// StopCause if copied records are missing, or another producer has written some.
type TailRead struct {
	Tail observe.TargetTail
	End  int64 // the target's log end offset
}

func (e TailRead) apply(m *Machine, _ time.Time) Actions {
	// If the target crashes during a write, it may show a part of the batch until the host resends it. That looks like
	// another producer's records, so while the host is resending, leave the decision to a later review.
	onlyForeignRecords := e.Tail.FoundBatch == nil && errors.Is(e.Tail.StopCause, observe.ErrForeignRecords)
	if m.resending && onlyForeignRecords {
		return Actions{}
	}
	m.reconciledEnd = e.End
	m.stopErr = e.Tail.StopCause
	if e.Tail.FoundBatch == nil {
		return Actions{}
	}
	return Actions{Entries: []state.Entry{e.Tail.FoundBatch}}
}

// TailUnreadable says that a temporary error has kept the host from reading the tail. The machine copies nothing until
// a later review has read it, and the host has checked the source again.
type TailUnreadable struct{ Err error }

func (e TailUnreadable) apply(m *Machine, now time.Time) Actions {
	m.reconciledEnd = notReconciled
	m.sourceChecked = false
	return m.tolerate(now, targetFailure(e.Err))
}
