package recovery

import (
	"context"
	"errors"
	"fmt"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// This file handles a send that did not simply succeed. Sender.storeUnverified (send.go) calls handleSendError.
//
// If the server has rejected the send, nothing is stored, and only the error has to be translated. An unanswered send
// is harder: failing it could lose records, and repeating it could store them twice. So the Sender waits until the
// server has finished with the send, stores a fence against a late write if one is possible, and searches the log. Say
// that the send had five messages. If all five are there, it has succeeded. If none is, the writer sends it again. If
// the server was killed after three, those are discarded, and the writer sends all five again.

const (
	// shortestProvenLength is the length of the shortest log that Iggy's response tells apart from an empty one. Iggy
	// reports the position of the last message, which is 0 both for no message and for one.
	shortestProvenLength = 2
	// MaxDiscarded is the number of discarded ranges at which DiscardPartial refuses to add more. Producers could
	// otherwise cause any number, and each is kept until the log start passes it. Discard itself has no limit.
	MaxDiscarded = 1_000
)

// ErrUnresolved rejects batches while the outcome of an earlier send is unknown.
var ErrUnresolved = fmt.Errorf("%w: the outcome of an earlier request is not known yet", backend.ErrUnavailable)

// errMovedDuringSend must not match backend.ErrNotLeader, which says that nothing was stored.
var errMovedDuringSend = fmt.Errorf("%w: the gateway gave the partition up during the send", backend.ErrOutcomeUnknown)

// handleSendError decides what follows from the error of a send. It returns where the messages are if they were stored
// after all, and otherwise an error for the writer, such as ErrResend.
//
// A restarted server can tear its next write. So wherever this file suspects a restart, it sets s.verifiedConnection to
// 0, which makes the Sender read its next send back (verify.go).
func (s *Sender) handleSendError(ctx context.Context, r *Request, sendErr error) (Placement, error) {
	if unanswered := driver.AsUnanswered(sendErr); unanswered != nil {
		s.verifiedConnection = 0
		return s.findUnanswered(ctx, r, unanswered)
	}
	if errors.Is(sendErr, driver.ErrConnectionChanged) { // nothing was sent, because that connection is gone
		s.verifiedConnection = 0
		s.writerState.ForgetEnd()
		return Placement{}, ErrResend
	}
	// The code is 0 unless the server has rejected the send. A lack of permission, or a topic or partition that is
	// gone, affects all batches alike. Any other rejection may be caused by just one of them.
	code := driver.Code(sendErr)
	mayBeOneBatch := code != 0 && code != ierror.UnauthorizedCode && part.GoneError(sendErr) == nil
	if mayBeOneBatch && len(r.Runs) > 1 {
		return Placement{}, ErrResendEach
	}
	return Placement{}, s.translateSendError(sendErr)
}

// translateSendError translates the error of a send that was rejected or never reached the server.
func (s *Sender) translateSendError(err error) error {
	code := driver.Code(err)
	if code == 0 { // the error is not the server's
		s.writerState.ForgetEnd()
		err = part.TranslateUnsent(err)
		if !errors.Is(err, backend.ErrUnavailable) && !part.IsGone(err) {
			// This is unexpected. If the records were written, the next attempt finds them.
			err = fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, err)
		}
		return err
	}
	kind := part.GoneError(err)
	switch {
	case kind != nil:
		s.Partition.InvalidateTopic()
		s.writerState.ForgetEnd()
	case code == ierror.TooBigUserHeadersCode, code == ierror.TooBigMessagePayloadCode:
		kind = backend.ErrTooLarge
	default:
		kind = backend.ErrUnavailable
	}
	if code == ierror.UnauthorizedCode && !s.denialLogged { // log it once, until a send succeeds again
		s.denialLogged = true
		s.Partition.Log.Error("Iggy denies writes to a topic; give the gateway's user the permissions to send and poll messages there", zap.Error(err))
	}
	return fmt.Errorf("%w: send to partition %d of %s: %w", kind, s.Partition.Index, s.Partition.IggyTopic.Name, err)
}

// reportVanished handles a send that the server has acknowledged, but that is not in the log. It logs that, drops what
// is known of the log, and returns the error for the producers.
func (s *Sender) reportVanished() error {
	s.Partition.Log.Error("records that the Iggy server has acknowledged are not in its log", zap.Int64("end", s.Bounds.Snapshot().Tail.Offset))
	s.Partition.InvalidateTopic()
	s.Bounds.ForgetStart() // the log may have been purged
	s.writerState.ForgetEnd()
	s.verifiedConnection = 0
	return backend.ErrOutcomeUnknown
}

// findUnanswered finds out from the log whether an unanswered send was stored. If none of it was, it
// returns ErrResend. If only the first messages were, it discards them and returns ErrResend too.
func (s *Sender) findUnanswered(ctx context.Context, r *Request, unanswered *driver.Unanswered) (Placement, error) {
	s.Bounds.HideNewMessages() // readers must not see messages that may be discarded
	defer s.Bounds.ShowNewMessages()
	var at Placement
	var count int
	err := s.retryUntilResolved(ctx, unanswered, func() (err error) {
		at, count, err = s.searchLog(ctx, r)
		return err
	})
	if err != nil {
		return at, err
	}
	kept := gaps.Range{First: at.First, Next: at.First + message.Position(count)}
	switch {
	case kept.Next == r.endFrom(at.First): // the stored range has the request's full length
		return at, nil
	case count == 0:
		return at, ErrResend
	case r.BatchFormat:
		// In the batch format, each stored message is a whole batch, which readers may get. So they are not discarded,
		// and each producer has to decide whether to retry.
		return at, backend.ErrOutcomeUnknown
	}
	s.Partition.Log.Warn("the Iggy server was killed during a write and kept only the first messages of a request; all are sent again, and consumers skip the first copies",
		zap.Int64("first", int64(kept.First)), zap.Int64("last", int64(kept.Next-1)))
	if err := s.Discard(ctx, kept); err != nil {
		return at, err
	}
	return at, ErrResend
}

// searchLog returns where a request is in the log, and how many of its messages are there.
func (s *Sender) searchLog(ctx context.Context, r *Request) (at Placement, count int, err error) {
	at.First = -1
	at.LogEnd, err = s.IggyLog.RefreshEnd(ctx)
	if err != nil || at.LogEnd <= r.PlannedFirst { // the log has not grown beyond the planned position
		return at, 0, err
	}
	at.First, err = r.find(ctx, s.Scanner.Scan, at.LogEnd)
	if err != nil || at.First < 0 {
		return at, 0, err
	}
	count, err = s.countStored(ctx, at.First, at.LogEnd, r.messages())
	return at, count, err
}

// retryUntilResolved calls step until that succeeds, or fails in a way that no retry can change. step is whatever the
// caller must complete before the next send, such as a search of the log or a commit to the journal.
//
// If a send has lost its response, the caller passes it as unanswered, and otherwise nil. retryUntilResolved first
// waits until that send is settled, and stores a fence if it could still arrive late. While it waits or retries, the
// queue rejects all batches, so that none overtakes the send.
//
// It returns an error if the partition is gone, diskguard.ErrUnsaved if the log ends with unsaved messages, or
// backend.ErrOutcomeUnknown after a storage error, a takeover by another gateway, or a shutdown.
func (s *Sender) retryUntilResolved(ctx context.Context, unanswered *driver.Unanswered, step func() error) error {
	if unanswered == nil {
		// The first try is part of a normal send, and seldom fails.
		final, err := finalResult(step())
		if final {
			if err != nil {
				s.writerState.ForgetEnd() // the log may have batches that the producer state lacks
			}
			return err
		}
	}
	s.Bounds.EndSend() // wakes the readers that wait for this send, because what follows may take long
	s.queue.Reject(ErrUnresolved)
	defer s.queue.Accept()
	s.writerState.ForgetEnd() // the server may have restarted
	settled := unanswered == nil
	return s.retry(ctx, func() (final bool, err error) {
		if err := ctx.Err(); err != nil {
			return false, err
		}
		if !settled {
			err := s.awaitSettled(ctx, unanswered)
			if errors.Is(err, diskguard.ErrUnsaved) {
				return true, unsavedResult(unanswered)
			}
			if err != nil {
				return false, err
			}
			settled = true
		}
		// Sender.sendOnce has set s.fenceDue if an unanswered send needs a new fence. The fence comes before step, so
		// that no late message can begin to count after step has searched the log.
		if err := s.ensureFence(ctx); err != nil {
			return finalResult(err)
		}
		return finalResult(step())
	})
}

// awaitSettled waits until the server has finished with an unanswered send. It then lets a deletion of the topic
// proceed, and checks that the send has left no unsaved messages.
func (s *Sender) awaitSettled(ctx context.Context, unanswered *driver.Unanswered) error {
	if err := unanswered.Settle(ctx); err != nil {
		return err
	}
	s.Gate.endSend()
	return s.checkSaved(ctx, s.failedSend)
}

// retry calls try with a backoff until its result is final. If ctx ends or another gateway takes over
// before that, it returns an error that matches backend.ErrOutcomeUnknown.
func (s *Sender) retry(ctx context.Context, try func() (final bool, err error)) error {
	var lastErr error
	for range part.Backoff.Attempts(ctx) {
		final, err := try()
		if final {
			return err
		}
		lastErr = err
		if tasks.Closed(s.Partition.Journal.Lost()) { // only the next gateway can find the outcome
			break
		}
	}
	if s.Partition.WhyReleased() != nil {
		return errMovedDuringSend
	}
	return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, lastErr)
}

// finalResult classifies the result of a step of retryUntilResolved. It is final after a success, if the partition is
// gone, or after a storage error. In the last case the batch may be stored, so its producer gets
// backend.ErrOutcomeUnknown.
func finalResult(err error) (final bool, result error) {
	if errors.Is(err, backend.ErrStorage) {
		return true, fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, err)
	}
	return err == nil || part.IsGone(err), err
}

// checkSaved asks the server whether the log ends with unsaved messages. If so, it suspends the partition, and returns
// diskguard.ErrUnsaved. If not, it unfreezes the log end offset, which Sender.sendOnce has frozen to hide such messages
// from readers. failedSend identifies the send that may have left them, and is zero if there is none.
func (s *Sender) checkSaved(ctx context.Context, failedSend driver.FailedSend) error {
	from, unsaved, err := s.Suspension.findUnsaved(ctx, failedSend)
	// An error response of the server is ignored here, because the caller's next poll reports it.
	if err != nil && driver.Code(err) == 0 {
		return err
	}
	if !unsaved {
		s.Bounds.FreezeEnd(false)
		return nil
	}
	s.writerState.ForgetEndAndProducers() // the producer state must not include the unsaved batches
	s.verifiedConnection = 0
	s.Suspension.recordFailedSend(ctx, failedSend)
	s.Suspension.suspend(from, failedSend)
	return diskguard.ErrUnsaved
}

// FinishFence repeats the failed commit of a fence, however long that takes. The writer calls it after its sends.
// Readers see no new records until that fence is stored, and the next send, which would store it too, may never come.
func (s *Sender) FinishFence(ctx context.Context) {
	// Fencing is true while the log end offset is held back for a fence whose commit has begun.
	if !s.fenceDue || !s.Bounds.Snapshot().Fencing {
		return
	}
	// After a final error, the next batch tries again and reports it.
	_ = s.retryUntilResolved(ctx, nil, func() error {
		if s.Partition.Deleted() {
			return backend.ErrUnknownTopic
		}
		return s.ensureFence(ctx)
	})
}

// FenceFirstRecords stores a fence behind the first records of a log, which now ends at end. The writer calls it before
// it acknowledges a send, and it does nothing for later sends. Its errors are those of retryUntilResolved.
//
// A server that has not loaded a partition, or fails to read it, describes it as empty. A gateway that takes the
// partition over stores a fence at the log's end. It would then choose position 0, and so hide every record. An earlier
// fence in the journal proves to it that the log is not empty. A checkpoint proves that too, but comes seconds later.
func (s *Sender) FenceFirstRecords(ctx context.Context, end message.Position) error {
	// No fence is stored in three cases:
	//   - Messages carry no epoch for a fence to check (!s.StampsEpoch).
	//   - The latest fence is at the log's end already.
	//   - The latest fence is at shortestProvenLength or beyond, which is proof enough for all later sends.
	if !s.StampsEpoch || s.Hidden.FenceList().Latest().Position >= min(end, shortestProvenLength) {
		return nil
	}
	s.Bounds.ConfirmEnd(end)
	s.fenceDue = true // makes s.ensureFence store a new fence, even if this gateway has one
	return s.retryUntilResolved(ctx, nil, func() error { return s.ensureFence(ctx) })
}

// Discard makes readers skip ranges permanently: first in memory, then in the journal,
// however long that takes. Its errors are those of retryUntilResolved.
func (s *Sender) Discard(ctx context.Context, ranges ...gaps.Range) error {
	s.Hidden.Gaps.Discard(s.Bounds.Snapshot().Start, ranges...)
	s.Cache.DropRebuilt() // batches that were put together from polled messages may include these
	return s.retryUntilResolved(ctx, nil, func() error {
		// Store the ranges as they are at the commit, because a truncation may come first.
		return s.Partition.Journal.Amend(ctx, s.Hidden.DiscardedChange)
	})
}

// DiscardPartial is for a batch that a producer sends again after only a part of it was stored. If the
// log has these messages from start on, DiscardPartial discards them. It reports whether it did.
func (s *Sender) DiscardPartial(ctx context.Context, start message.Position, messages []message.Message) (bool, error) {
	same, err := s.hasSameRecords(ctx, start, messages)
	if err != nil || !same {
		return false, part.TranslateUnsent(err)
	}
	r := gaps.Range{First: start, Next: start + message.Position(len(messages))}
	fields := []zap.Field{zap.Int64("first", int64(r.First)), zap.Int64("last", int64(r.Next-1))}
	s.Hidden.Gaps.Discard(s.Bounds.Snapshot().Start) // with no range, it only forgets those before the log start
	if len(s.Hidden.Gaps.Discarded()) >= MaxDiscarded {
		s.Partition.Log.Warn("a producer resent a batch that was stored in part; it is rejected, because the partition has too many skipped ranges", fields...)
		return false, nil
	}
	s.Partition.Log.Warn("a producer resent a batch that was stored in part and never acknowledged; consumers skip that part", fields...)
	return true, s.Discard(ctx, r)
}
