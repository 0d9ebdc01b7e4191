package partition

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the events of writing with translated offsets. The host builds a batch (Batched), which the copy
// announces in the stored state. The host then sends the batch (Produced), and the copy stores it as copied. Between
// the first step and the last, the batch is pending.
//
// Even a successful response does not always tell what the target has. Say that a run sends batch A and is killed.
// The source compacts, so the next run builds another batch B from the same position. A arrives first. Both have the
// same producer ID and sequence number, so the target takes B for a retry, drops it, and responds with A's offset.
// The copy therefore trusts a response only if one batch is pending. Otherwise the host reads the target's tail, and
// the hashes of the pending batches show which one is there.
//
// A batch can also be torn. After a crash, a gateway that stores its logs in Apache Iggy 0.8 can show only a part of a
// batch until that is sent again. The part looks like another producer's records (observe.ErrForeignRecords), but must
// not stop the copy.

// TargetListed brings the target's bounds in a review. The copy asks the host to read the target's tail the first time,
// because an earlier run may have left a pending batch there. It asks again if the log ends at an unexpected offset,
// because another producer has then written to the target, or the target has lost records.
type TargetListed struct{ Target cluster.Bounds }

func (e TargetListed) apply(c *Machine, _ time.Time) Actions {
	// A new run's copy can be Abandoned by the stored state alone. Stop it too, so that StopErr returns the reason.
	if c.State() == Abandoned {
		return c.stop(errors.New(c.Stored.StopReason))
	}
	if c.stopErr != nil || c.IsMirror() { // nothing else can write to a mirror, and what it loses is copied again
		return Actions{}
	}
	if err := observe.CheckFirstRecordKept(c.Stored, e.Target); err != nil {
		return c.stop(err)
	}
	// The log's end needs no explanation if it follows the last copied record, or has not moved since the host last
	// read the tail.
	endIsKnown := e.Target.End == c.Stored.TargetEnd || e.Target.End == c.target.reconciledEnd
	if c.reconciled() && endIsKnown {
		return Actions{}
	}
	return Actions{NextStep: ReadTargetTail}
}

// TailRead brings what the host has found in the target's log, between the last copied record and the log end offset
// End. A pending batch that is there counts as copied. The copy stops if records are missing, or another producer has
// written some.
type TailRead struct {
	Tail observe.TargetTail
	End  int64
}

func (e TailRead) apply(c *Machine, _ time.Time) Actions {
	// If this run's last batch has failed and waits to be sent again (resending), records that look like another
	// producer's may be that batch, torn. The next attempt will show that, so do not stop the copy now.
	if c.target.resending && e.Tail.FoundBatch == nil && errors.Is(e.Tail.StopCause, observe.ErrForeignRecords) {
		return Actions{} // the next review can read the tail again
	}
	c.target.reconciledEnd = e.End
	c.stopErr = e.Tail.StopCause
	if e.Tail.FoundBatch == nil {
		return Actions{}
	}
	return Actions{Entries: []state.Entry{e.Tail.FoundBatch}}
}

// TailUnreadable says that a temporary error has kept the host from reading the target's tail. The copy writes nothing
// until a later review has read it.
type TailUnreadable struct{ Err error }

func (e TailUnreadable) apply(c *Machine, now time.Time) Actions {
	c.source.checked = false // together, these two make the copy Unreconciled
	c.target.reconciledEnd = -1
	return c.tolerate(now, ofTarget(e.Err))
}

// Batched says that the host has built a batch, and is about to send it. The copy announces it with an Intent entry,
// unless it is the retry of an announced batch. SpansGap is true if compaction has removed records within the batch's
// source offsets.
type Batched struct {
	Batch    state.Batch
	SpansGap bool
}

func (e Batched) apply(c *Machine, now time.Time) Actions {
	if c.Stored.IsPending(e.Batch) {
		return Actions{}
	}
	// If the gap may have held a tombstone, entriesBeforeMoving returns the entry that marks the keys as unknown.
	return Actions{Entries: append(c.entriesBeforeMoving(now, e.SpansGap), &state.Intent{Partition: c.Name(), Batch: e.Batch})}
}

// Passed says that the offsets from the position up to NextPosition have no records to copy, so the position moves there.
// They hold only transaction markers and aborted records or, if SpansGap is true, also offsets that compaction has emptied.
type Passed struct {
	NextPosition int64
	SpansGap     bool
}

func (e Passed) apply(c *Machine, now time.Time) Actions {
	c.endOutage()
	return Actions{Entries: append(c.entriesBeforeMoving(now, e.SpansGap), &state.Skip{Partition: c.Name(), NextPosition: e.NextPosition})}
}

// Produced is the target's response to a batch. The batch counts as copied if it is the only pending one, and was
// appended at the expected offset. If the response leaves a doubt, the copy asks for the target's tail, and the host
// reports that as Resolved. A batch that was not stored stays pending, and its records are fetched again.
type Produced struct {
	Batch state.Batch
	cluster.Written
}

func (e Produced) apply(c *Machine, now time.Time) Actions {
	switch {
	case e.Err == nil && e.BaseOffset == c.Stored.TargetEnd && len(c.Stored.PendingBatches) == 1:
		return c.copied(&state.Copied{Partition: c.Name(), Batch: e.Batch, BaseOffset: e.BaseOffset})
	case topicMissing(e.Err): // the next review finds out whether the topic was deleted
		return c.tolerate(now, ofTarget(e.Err))
	// In these cases the target may have stored this batch, another pending one, or none.
	case e.Err == nil, cluster.IsTemporary(e.Err), sequenceTaken(e.Err):
		return Actions{NextStep: ReadTargetTail}
	}
	firstOffset := e.Batch.SourceRanges[0].Offset
	return c.stop(fmt.Errorf("the target refuses the records from source offset %d on: %w", firstOffset, e.Err))
}

func topicMissing(err error) bool {
	return errors.Is(err, cluster.ErrNoTopic) || errors.Is(err, kerr.UnknownTopicID) || errors.Is(err, kerr.UnknownTopicOrPartition)
}

// sequenceTaken reports whether the target has refused the batch's sequence number. An earlier batch of this producer
// may have arrived unnoticed.
func sequenceTaken(err error) bool {
	return errors.Is(err, kerr.OutOfOrderSequenceNumber) || errors.Is(err, kerr.DuplicateSequenceNumber)
}

// Resolved brings the target's tail, which the host has read because a response did not tell what was stored. Tail has
// the same meaning as in TailRead.
type Resolved struct {
	Tail observe.TargetTail
	// SendErr is the error in the response to the batch. ReadErr, unless nil, says why the host could not read the
	// tail.
	SendErr, ReadErr error
}

func (e Resolved) apply(c *Machine, now time.Time) Actions {
	// If the write has failed with a temporary error, the target may have crashed and torn the batch.
	mayBeTorn := errors.Is(e.Tail.StopCause, observe.ErrForeignRecords) && cluster.IsTemporary(e.SendErr)
	switch {
	case e.ReadErr != nil:
		return c.resend(now, e.ReadErr)
	case e.Tail.FoundBatch != nil: // a pending batch is there; store that even if the copy has to stop
		c.stopErr = e.Tail.StopCause
		return c.copied(e.Tail.FoundBatch)
	case e.Tail.StopCause != nil && !mayBeTorn:
		return c.stop(e.Tail.StopCause)
	case cluster.IsTemporary(e.SendErr): // the batch is missing or torn
		return c.resend(now, e.SendErr)
	}
	// The response was a success, or has refused the sequence number. Either suggests that the target has a batch, but
	// its log does not show one yet.
	return c.resend(now, fmt.Errorf("an earlier batch for %s does not appear in its log: %w", c.Name(), cluster.ErrAgain))
}

// resend leaves the batch pending, so that the host builds and sends it again after the next fetch.
func (c *Machine) resend(now time.Time, cause error) Actions {
	c.target.resending = true
	return c.tolerate(now, ofTarget(cause))
}

// copied returns the actions that store a batch as copied, which moves the position beyond it.
func (c *Machine) copied(entry *state.Copied) Actions {
	c.target.resending = false
	c.endOutage()
	return Actions{Entries: []state.Entry{entry}, CopiedCount: entry.Batch.Count()}
}
