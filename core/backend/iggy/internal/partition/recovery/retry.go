package recovery

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// This file repeats a step that must succeed before the next send, such as a search of the log for the last send, or a
// commit to the journal. Meanwhile the writer's queue rejects all batches, so that none overtakes the last send.
//
// The retries end without success in these cases:
//   - The topic or the partition is gone. The error says so.
//   - An unanswered send has left unsaved messages. The error matches diskguard.ErrUnsaved.
//   - A storage error occurs, another gateway takes over, or this one shuts down. The last send may be stored, so the
//     error matches backend.ErrOutcomeUnknown.

// ErrUnresolved rejects batches while the outcome of an earlier send is unknown.
var ErrUnresolved = fmt.Errorf("%w: the outcome of an earlier request is not known yet", backend.ErrUnavailable)

// errMovedDuringSend must not match backend.ErrNotLeader, which says that nothing was stored.
var errMovedDuringSend = fmt.Errorf("%w: the gateway gave the partition up during the send", backend.ErrOutcomeUnknown)

// retryUntilResolved calls step until it succeeds, or fails in a way that no retry can change. The first try is part
// of a normal send and seldom fails, so batches are rejected only from the second on.
func (s *Sender) retryUntilResolved(ctx context.Context, step func() error) error {
	final, err := classifyResult(step())
	if !final {
		return s.settleAndRetry(ctx, nil, step)
	}
	if err != nil {
		s.writerState.ForgetEnd() // the log may have batches that the writer does not know of
	}
	return err
}

// settleAndRetry is like retryUntilResolved, but rejects batches at once. If unanswered is not nil, it first waits until
// that send is settled.
func (s *Sender) settleAndRetry(ctx context.Context, unanswered *driver.Unanswered, step func() error) error {
	s.Bounds.EndSend() // wakes the readers that wait for the send, because what follows may take long
	s.queue.Reject(ErrUnresolved)
	defer s.queue.Accept()
	s.writerState.ForgetEnd() // the server may have restarted
	settled := unanswered == nil
	return s.retryWithBackoff(ctx, func() (final bool, err error) {
		if err := ctx.Err(); err != nil {
			return false, err
		}
		if !settled {
			err := s.awaitSettled(ctx, unanswered)
			if errors.Is(err, diskguard.ErrUnsaved) {
				return true, unsavedSendError(unanswered)
			}
			if err != nil {
				return false, err
			}
			settled = true
		}
		// The fence comes first. Otherwise step could find a send missing, which then arrives and is read.
		if err := s.storeFenceIfDue(ctx); err != nil {
			return classifyResult(err)
		}
		return classifyResult(step())
	})
}

// classifyResult reports whether the result of a step ends the retries, and returns the error for the producers.
func classifyResult(err error) (final bool, _ error) {
	if errors.Is(err, backend.ErrStorage) {
		return true, fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, err)
	}
	return err == nil || part.IsGone(err), err
}

// retryWithBackoff calls try until its result is final, ctx ends, or another gateway takes over.
func (s *Sender) retryWithBackoff(ctx context.Context, try func() (final bool, err error)) error {
	var lastErr error
	for range part.Backoff.Attempts(ctx) {
		final, err := try()
		if final {
			return err
		}
		lastErr = err
		takenOver := tasks.Closed(s.Partition.Journal.Lost())
		if takenOver {
			break
		}
	}
	if s.Partition.WhyReleased() != nil {
		return errMovedDuringSend
	}
	return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, lastErr)
}

// awaitSettled waits until the server has finished with an unanswered send, and checks that the send has left no unsaved
// messages.
func (s *Sender) awaitSettled(ctx context.Context, unanswered *driver.Unanswered) error {
	if err := unanswered.Settle(ctx); err != nil {
		return err
	}
	s.Gate.endSend() // a deletion of the topic may now proceed
	// s.failedSend identifies this same send, if the server may have failed to write it to its disk.
	return s.suspendIfUnsaved(ctx, s.failedSend)
}

// unsavedSendError returns the error for the producers of a send that has left unsaved messages. Those are in
// the server's memory, and the outcome is unknown unless the server has reported that none of them reached its disk.
func unsavedSendError(unanswered *driver.Unanswered) error {
	if unanswered.Write == driver.NothingWritten {
		return diskguard.ErrUnsaved
	}
	return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, diskguard.ErrUnsaved)
}
