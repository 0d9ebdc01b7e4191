package recovery

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file finds the position of a send that the server has acknowledged. Some servers name it in their response, the
// receipt, whose fields call a position an offset. With other servers, the Sender infers it or searches the log.

// locateAcknowledged returns where an acknowledged request is in the log. It polls only if neither the receipt nor the
// plan can be trusted. A position that is lower than planned is not trusted, because the log should never get shorter.
// knownBeforeSend says how far the log had reached before the send.
func (s *Sender) locateAcknowledged(
	ctx context.Context, request *Request, receipt driver.Receipt, knownBeforeSend logend.PollStart,
) (Placement, error) {
	reportedFirst := message.Position(receipt.BaseOffset)
	if receipt.HasOffset && reportedFirst >= request.PlannedFirst {
		return Placement{First: reportedFirst, LogEnd: request.endFrom(reportedFirst)}, nil
	}
	if s.SoleAppender && s.canInferPosition(receipt) { // nobody else can append, so the send is where it was planned
		return Placement{First: request.PlannedFirst, LogEnd: request.PlannedEnd}, nil
	}
	var placement Placement
	err := s.retryUntilResolved(ctx, func() (err error) {
		if err := s.reportReusedPosition(ctx, request, receipt, knownBeforeSend); err != nil {
			return err
		}
		placement, err = s.pollPlacement(ctx, request, receipt)
		return err
	})
	if err != nil {
		return placement, err
	}
	logTooShort := placement.LogEnd < request.PlannedEnd
	if !placement.isStored() || logTooShort {
		return placement, s.reportVanished()
	}
	return placement, nil
}

// canInferPosition reports whether a send may be assumed to follow the log's previous message directly. It may not if the
// receipt names a position, or if the server is of a kind that can leave a gap in the positions after a crash.
func (s *Sender) canInferPosition(receipt driver.Receipt) bool {
	return !receipt.HasOffset && !s.serverMaySkipPositions
}

// reportReusedPosition reports a truncation if the send has got a position that the log had already passed. Say that the
// log had reached 100, and that a send of 20 messages gets position 90. The log then ends at 110, so no poll would show
// that ten messages were lost.
func (s *Sender) reportReusedPosition(
	ctx context.Context, request *Request, receipt driver.Receipt, knownBeforeSend logend.PollStart,
) error {
	first := message.Position(receipt.BaseOffset)
	alreadyReached := knownBeforeSend.Floor
	if !receipt.HasOffset || first >= alreadyReached {
		return nil
	}
	reused := loss.ReusedPosition{BeforeRequest: knownBeforeSend, First: first, End: request.endFrom(first)}
	err := s.IggyLog.Loss.Examine(ctx, reused)
	if errors.Is(err, stored.ErrTruncatedMeanwhile) { // the loss has been handled already
		return nil
	}
	return err
}

// pollPlacement asks the server where the log ends, and searches it for the request unless that must be where it was
// planned. A native client that has written since the plan may have taken the planned positions. One that wrote just
// before the plan is a reason to search too: if the server failed to write that client's messages to its disk, it may
// have damaged the send that came next, and only the search shows that this request can be read.
func (s *Sender) pollPlacement(ctx context.Context, request *Request, receipt driver.Receipt) (Placement, error) {
	logEnd, err := s.IggyLog.RefreshEnd(ctx)
	if err != nil {
		return Placement{}, err
	}
	othersWroteBeforePlan := request.NativeClientWrote
	othersWroteSincePlan := logEnd > request.PlannedEnd
	othersWrote := othersWroteBeforePlan || othersWroteSincePlan
	if !othersWrote && s.canInferPosition(receipt) {
		return Placement{First: request.PlannedFirst, LogEnd: logEnd}, nil
	}
	first, err := request.findFirst(ctx, s.Scanner.ScanBackward, logEnd)
	return Placement{First: first, LogEnd: logEnd}, err
}

// reportVanished handles a send that the server has acknowledged, but that is not in the log. The topic may have been
// deleted or purged, or the server restarted, so it drops what is cached about them. It returns the producers' error.
func (s *Sender) reportVanished() error {
	s.Partition.Log.Error("records that the Iggy server has acknowledged are not in its log",
		zap.Int64("end", s.Bounds.Snapshot().Tail.Offset))
	s.Partition.InvalidateTopic()
	s.Bounds.ForgetStart()
	s.writerState.ForgetEnd()
	s.verifiedConnection = noConnection // on a server that can tear messages, the next send is then read back
	return backend.ErrOutcomeUnknown
}
