package recovery

import (
	"context"
	"errors"
	"fmt"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
)

// This file handles a send that has returned an error.
//
// If the server has rejected the send, nothing is stored, and only the error has to be translated. An unanswered send
// is harder: failing it could lose records, and repeating it could store them twice. So the Sender waits until the send
// is settled, and searches the log. Say that the send had five messages. If all five are there, it has succeeded. If
// none is, the writer sends it again. If the server was killed after three, those are discarded, and the writer sends
// all five again.
//
// Some errors leave doubt about where the log ends. ForgetEnd then makes the writer read the end before its next send.

// handleSendError returns where the messages of a failed send are, if they were stored after all. Otherwise it returns
// an error for the writer, such as ErrResend.
//
// If the connection has broken, the server may have restarted, and may then tear its next write. So the connection no
// longer counts as verified, which makes the Sender read its next send back.
func (s *Sender) handleSendError(ctx context.Context, request *Request, sendErr error) (Placement, error) {
	if unanswered := driver.AsUnanswered(sendErr); unanswered != nil {
		s.verifiedConnection = noConnection
		return s.resolveUnanswered(ctx, request, unanswered)
	}
	if errors.Is(sendErr, driver.ErrConnectionChanged) { // nothing was sent
		s.verifiedConnection = noConnection
		s.writerState.ForgetEnd()
		return Placement{}, ErrResend
	}
	batchCount := len(request.Runs) // Runs has the messages of each batch
	if mayBeCausedByOneBatch(sendErr) && batchCount > 1 {
		return Placement{}, ErrResendEach // the writer sends each batch alone, so that only the faulty one fails
	}
	return Placement{}, s.translateSendError(sendErr)
}

// resolveUnanswered finds out from the log whether an unanswered send was stored.
func (s *Sender) resolveUnanswered(ctx context.Context, request *Request, unanswered *driver.Unanswered) (Placement, error) {
	s.Bounds.HideNewMessages() // readers must not see messages that may be discarded
	defer s.Bounds.ShowNewMessages()
	var placement Placement
	var storedCount int
	err := s.settleAndRetry(ctx, unanswered, func() (err error) {
		placement, storedCount, err = s.searchLog(ctx, request)
		return err
	})
	if err != nil {
		return placement, err
	}
	storedPart := rangeOf(placement.First, storedCount)
	storedWhole := storedPart.Next == request.endFrom(placement.First)
	switch {
	case storedWhole:
		return placement, nil
	case storedCount == 0:
		return placement, ErrResend
	case request.BatchFormat:
		// Each stored message is a whole batch, which readers may get. So none is discarded, and each producer has to
		// decide whether to retry.
		return placement, backend.ErrOutcomeUnknown
	}
	s.Partition.Log.Warn("the Iggy server was killed during a write and kept only the first messages of a request; all are sent again, and consumers skip the first copies",
		zap.Int64("first", int64(storedPart.First)), zap.Int64("last", int64(storedPart.Next-1)))
	if err := s.Discard(ctx, storedPart); err != nil {
		return placement, err
	}
	return placement, ErrResend
}

// searchLog returns where a request is in the log, and how many of its messages are there.
func (s *Sender) searchLog(ctx context.Context, request *Request) (placement Placement, storedCount int, err error) {
	placement.First = notStored
	placement.LogEnd, err = s.IggyLog.RefreshEnd(ctx)
	logHasGrown := placement.LogEnd > request.PlannedFirst
	if err != nil || !logHasGrown {
		return placement, 0, err
	}
	placement.First, err = request.findFirst(ctx, s.Scanner.Scan, placement.LogEnd)
	if err != nil || !placement.isStored() {
		return placement, 0, err
	}
	storedCount, err = s.countStored(ctx, placement.First, placement.LogEnd, request.messages())
	return placement, storedCount, err
}

// mayBeCausedByOneBatch reports whether the server has rejected a send for a reason that need not affect all its
// batches. A lack of permission affects them all, and so does a topic or partition that is gone.
func mayBeCausedByOneBatch(err error) bool {
	return isServerError(err) && driver.Code(err) != ierror.UnauthorizedCode && part.GoneError(err) == nil
}

// isServerError reports whether err is an error response of the server, unlike a failure of the network, for example.
func isServerError(err error) bool { return driver.Code(err) != 0 }

// translateSendError returns the producers' error for a send that was rejected, or that never reached the server.
func (s *Sender) translateSendError(err error) error {
	if isServerError(err) {
		return s.translateRejection(err)
	}
	s.writerState.ForgetEnd()
	err = part.TranslateUnsent(err)
	if errors.Is(err, backend.ErrUnavailable) || part.IsGone(err) {
		return err
	}
	// Any other error is unexpected, so the records may have been written after all.
	return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, err)
}

// translateRejection returns a final error only if the fault lies with the batch or its topic. After any other
// rejection, such as for a missing permission, producers keep their records and retry until an operator has acted.
func (s *Sender) translateRejection(err error) error {
	code := driver.Code(err)
	nearest, explained := driver.Refusal(err)
	kind := backend.ErrUnavailable
	if goneErr := part.GoneError(err); goneErr != nil {
		kind = goneErr
		s.Partition.InvalidateTopic()
		s.writerState.ForgetEnd()
	} else if errors.Is(nearest, backend.ErrTooLarge) {
		kind = backend.ErrTooLarge
	}
	if code == ierror.UnauthorizedCode && !s.denialLogged {
		s.denialLogged = true // until a send succeeds again
		s.Partition.Log.Error("Iggy denies writes to a topic; give the gateway's user the permissions to send and poll messages there", zap.Error(err))
	}
	return fmt.Errorf("%w: send to partition %d of %s: %w", kind, s.Partition.Index, s.Partition.IggyTopic.Name, explained)
}
