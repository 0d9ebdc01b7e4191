package recovery

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file decides when a Sender stores a fence. If an earlier gateway's send can still arrive, it stores one before
// its first send to a partition. It stores another whenever Sender.fenceDue is set, as after an unanswered send.

// storeFenceIfDue makes sure that no earlier send can still add messages that readers would get.
func (s *Sender) storeFenceIfDue(ctx context.Context) error {
	evenIfOneExists := s.fenceDue
	err := s.EnsureFence(ctx, evenIfOneExists)
	if err == nil {
		s.fenceDue = false
	}
	return err
}

// FinishFence retries a fence that could not be stored in the journal, however long that takes. The writer calls it after
// its sends. While a fence is being stored (Fencing), readers get nothing beyond it, because they could not tell which
// messages to skip. The next send would store the fence too, but may never come.
func (s *Sender) FinishFence(ctx context.Context) {
	fenceUnfinished := s.fenceDue && s.Bounds.Snapshot().Fencing
	if !fenceUnfinished {
		return
	}
	// If the retries end with an error, the next batch tries again and reports it.
	_ = s.retryUntilResolved(ctx, func() error {
		if s.Partition.Deleted() {
			return backend.ErrUnknownTopic
		}
		return s.storeFenceIfDue(ctx)
	})
}

// FenceFirstRecords stores a fence after the first records of a log, to prove that the log is not empty. The writer calls
// it before it acknowledges any send. It does nothing unless this gateway stamps its messages with fence epochs.
//
// The proof is for the next gateway, which stores its own fence at the log's end. A server that has not loaded the
// partition, or fails to read it, describes the log as empty. A gateway that believed this would put its fence at
// position 0, and so hide every record. A checkpoint is a proof too, but comes seconds later.
func (s *Sender) FenceFirstRecords(ctx context.Context, logEnd message.Position) error {
	needsProof := s.StampsFenceEpoch && !s.latestFenceProvesRecords(logEnd)
	if !needsProof {
		return nil
	}
	s.Bounds.ConfirmEnd(logEnd) // so that the fence lies after these records
	s.fenceDue = true
	return s.retryUntilResolved(ctx, func() error { return s.storeFenceIfDue(ctx) })
}

// latestFenceProvesRecords reports whether another fence would add nothing to the proof that the log is not empty.
//
// Iggy reports the position of a log's last message, which is 0 both for no message and for one. A fence at position 1
// says that there is one message, and so still agrees with a report of 0. A fence at 2 or beyond shows that such a report
// is false. So a log with one message gets a fence at 1, and a last one when it grows.
func (s *Sender) latestFenceProvesRecords(logEnd message.Position) bool {
	const shortestProvenLength = 2
	return s.Hidden.FenceList().Latest().Position >= min(logEnd, shortestProvenLength)
}
