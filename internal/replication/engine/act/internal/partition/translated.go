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

// This file has the events of writing to a translated copy. The host builds a batch, which the machine announces in the
// state topic. The batch is then pending. The host sends it, and the machine stores it as copied.
//
// Even a successful response does not always tell what the target has. Say that a run sends batch A and is killed.
// The source compacts, so the next run builds another batch B from the same position. A arrives first. Both have the
// same producer ID and sequence number, so the target takes B for a retry, drops it, and responds with A's offset.
// The machine therefore trusts a response only if one batch is pending. Otherwise the host reads the target's tail,
// which is all that follows the last copied record. The announced hashes show which batch is there.

// Batched says that the host has built a batch, and is about to send it.
type Batched struct {
	Batch    state.Batch
	SpansGap bool
}

func (e Batched) apply(m *Machine, now time.Time) Actions {
	if m.Stored.IsPending(e.Batch) { // a retry needs no second announcement
		return Actions{}
	}
	var entries []state.Entry
	if e.SpansGap {
		entries = m.requestKeyComparisonForGap(now)
	}
	announcement := &state.Intent{Partition: m.Name(), Batch: e.Batch}
	return Actions{Entries: append(entries, announcement)}
}

// Advanced says that the offsets before NextPosition have nothing to copy, so the position moves there. They hold only
// transaction markers, aborted records or a gap.
type Advanced struct {
	NextPosition int64
	SpansGap     bool
}

func (e Advanced) apply(m *Machine, now time.Time) Actions {
	m.endOutage()
	var entries []state.Entry
	if e.SpansGap {
		entries = m.requestKeyComparisonForGap(now)
	}
	skip := &state.Skip{Partition: m.Name(), NextPosition: e.NextPosition}
	return Actions{Entries: append(entries, skip)}
}

// Produced is the target's response to a batch. If it leaves a doubt about what the target has stored, the host must
// read the tail, and send Resolved.
type Produced struct {
	Batch    state.Batch
	Response cluster.Written
}

func (e Produced) apply(m *Machine, now time.Time) Actions {
	err, baseOffset := e.Response.Err, e.Response.BaseOffset
	appendedAsExpected := err == nil && baseOffset == m.Stored.TargetEnd
	switch {
	case appendedAsExpected && len(m.Stored.PendingBatches) == 1:
		return m.storeAsCopied(&state.Copied{Partition: m.Name(), Batch: e.Batch, BaseOffset: baseOffset})
	case topicMissing(err): // the next review finds out whether the topic was deleted
		return m.tolerate(now, targetFailure(err))
	case err == nil, cluster.IsTemporary(err), sequenceRefused(err):
		// The target may have stored this batch, another pending one, or none.
		return Actions{NextStep: ReadTargetTail}
	}
	firstOffset := e.Batch.SourceRanges[0].Offset
	return m.stop(fmt.Errorf("the target refuses the records from source offset %d on: %w", firstOffset, err))
}

// storeAsCopied returns the entry that moves the position beyond a batch.
func (m *Machine) storeAsCopied(entry *state.Copied) Actions {
	m.resending = false
	m.endOutage()
	return Actions{Entries: []state.Entry{entry}, CopiedCount: entry.Batch.Count()}
}

func topicMissing(err error) bool {
	return errors.Is(err, cluster.ErrNoTopic) ||
		errors.Is(err, kerr.UnknownTopicID) ||
		errors.Is(err, kerr.UnknownTopicOrPartition)
}

// sequenceRefused reports whether the target has refused the batch's sequence number. An earlier batch of this producer
// may have arrived unnoticed.
func sequenceRefused(err error) bool {
	return errors.Is(err, kerr.OutOfOrderSequenceNumber) || errors.Is(err, kerr.DuplicateSequenceNumber)
}

// Resolved brings what the host has found in the target's tail after a doubtful response. That can be a pending batch,
// a reason to stop such as another producer's records, both, or nothing.
type Resolved struct {
	Tail    observe.TargetTail
	SendErr error // the error in the doubtful response, if any
	ReadErr error // why the host could not read the tail, or nil
}

func (e Resolved) apply(m *Machine, now time.Time) Actions {
	// After a crash, a gateway on Apache Iggy 0.8 can show only a part of a batch until that is sent again. Such a torn
	// batch looks like another producer's records, but must not stop the machine.
	targetMayHaveCrashed := cluster.IsTemporary(e.SendErr)
	mayBeTorn := targetMayHaveCrashed && errors.Is(e.Tail.StopCause, observe.ErrForeignRecords)
	switch {
	case e.ReadErr != nil:
		return m.resend(now, e.ReadErr)
	case e.Tail.FoundBatch != nil: // store that even if the machine has to stop
		m.stopErr = e.Tail.StopCause
		return m.storeAsCopied(e.Tail.FoundBatch)
	case e.Tail.StopCause != nil && !mayBeTorn:
		return m.stop(e.Tail.StopCause)
	case targetMayHaveCrashed: // the batch is missing or torn
		return m.resend(now, e.SendErr)
	}
	// The response was a success, or has refused the sequence number. Either suggests that the target has a batch, but
	// its log does not show one yet.
	temporaryErr := fmt.Errorf("an earlier batch for %s does not appear in its log: %w", m.Name(), cluster.ErrAgain)
	return m.resend(now, temporaryErr)
}

// resend leaves the batch pending, so that the host builds and sends it again after the next fetch.
func (m *Machine) resend(now time.Time, cause error) Actions {
	m.resending = true
	return m.tolerate(now, targetFailure(cause))
}
