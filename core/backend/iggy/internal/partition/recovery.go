package partition

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
)

// minBackoff and maxBackoff limit the wait between two requests to an unreachable server.
const (
	minBackoff = 20 * time.Millisecond
	maxBackoff = time.Second
)

// errUnresolved rejects batches while the outcome of an earlier send is unknown.
var errUnresolved = fmt.Errorf("%w: the outcome of an earlier request is not known yet", backend.ErrUnavailable)

// errMovedDuringSend must not match backend.ErrNotLeader, which says that nothing was stored.
var errMovedDuringSend = fmt.Errorf("%w: the gateway gave the partition up during the send", backend.ErrOutcomeUnknown)

// sendRecovery handles the sends that are not simply acknowledged. It belongs to the writer's
// goroutine.
//
// Invariant: a batch is sent again only when the log shows that no earlier copy counts, or ever
// will. Until then the queue rejects all batches, so none overtakes it.
type sendRecovery struct {
	*identity
	queue  *queue
	gate   *sendGate
	state  *appendState
	torn   *tornWrites
	bounds *logBounds
	hidden *hiddenOffsets
	log    *storedLog
	fencer *fencer

	finder     sendFinder
	suspension suspension

	// failed identifies the last unanswered send, if the server reported a failed write.
	failed driver.FailedSend
	denied bool // it has been logged that the server denies writes
}

// afterError handles the error of a send. Its results are those of writer.store.
func (s *sendRecovery) afterError(ctx context.Context, r *request, sendErr error) (at placement, retry [][]*pending, err error) {
	switch unanswered, code := driver.AsUnanswered(sendErr), driver.Code(sendErr); {
	case unanswered != nil:
		s.torn.verified = 0
		if at, err = s.findUnanswered(ctx, r, unanswered); err == nil && at.base < 0 {
			retry = [][]*pending{r.unresolved()}
		}
	case errors.Is(sendErr, driver.ErrConnectionChanged):
		s.torn.verified, s.state.synced = 0, false
		retry = [][]*pending{r.unresolved()}
	case code != 0 && len(r.batches) > 1 && goneError(sendErr) == nil && code != ierror.UnauthorizedCode:
		// The server may have rejected only one of them, so send each alone.
		retry = slices.Collect(slices.Chunk(r.unresolved(), 1))
	default:
		err = s.sendError(sendErr)
	}
	return at, retry, err
}

// sendError translates the error of a send that was rejected or never reached the server.
func (s *sendRecovery) sendError(err error) error {
	code := driver.Code(err)
	if code == 0 {
		s.state.synced = false
		if err = notSent(err); !errors.Is(err, backend.ErrUnavailable) && !isGone(err) {
			// This is unexpected. If the records were written, the next attempt finds them.
			err = fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, err)
		}
		return err
	}
	kind := goneError(err)
	switch {
	case kind != nil:
		s.invalidate()
		s.state.synced = false
	case code == ierror.TooBigUserHeadersCode, code == ierror.TooBigMessagePayloadCode:
		kind = backend.ErrTooLarge
	default:
		kind = backend.ErrUnavailable
	}
	if code == ierror.UnauthorizedCode && !s.denied {
		s.denied = true
		s.env.Log.Error("Iggy denies writes to a topic; give the gateway's user the permissions to send and poll messages there", s.fields(zap.Error(err))...)
	}
	return fmt.Errorf("%w: send to partition %d of %s: %w", kind, s.index, s.at.Name, err)
}

// reportVanished handles records that the server has acknowledged and does not have.
func (s *sendRecovery) reportVanished(end, expected int64) error {
	s.env.Log.Error("records that the Iggy server has acknowledged are not in its log", s.fields(zap.Int64("end", end), zap.Int64("expected", expected))...)
	s.invalidate()
	s.state.synced, s.torn.verified = false, 0
	return backend.ErrOutcomeUnknown
}

// findUnanswered finds out from the log whether an unanswered send was stored. If only a part
// was, it discards that part.
func (s *sendRecovery) findUnanswered(ctx context.Context, r *request, unanswered *driver.Unanswered) (at placement, err error) {
	s.bounds.hold()
	defer s.bounds.unhold()
	var count int
	err = s.resolve(ctx, unanswered, func() (err error) {
		if at.end, err = s.log.refreshEnd(ctx); err != nil {
			return err
		}
		if at.base, count = -1, 0; at.end > r.base {
			at.base, err = r.find(ctx, s.finder.scanner.Scan, at.end)
		}
		if err == nil && at.base >= 0 {
			count, err = s.finder.countStored(ctx, at.base, at.end, r.messages())
		}
		return err
	})
	part := gaps.Range{First: at.base, Next: at.base + int64(count)}
	if err != nil || int64(count) == r.count {
		return at, err
	}
	if count > 0 {
		s.env.Log.Warn("the Iggy server was killed during a write and kept only the first messages of a request; all are sent again, and consumers skip the first copies",
			s.fields(zap.Int64("first", part.First), zap.Int64("last", part.Next-1))...)
		err = s.discard(ctx, part)
	}
	return placement{base: -1}, err
}

// resolve calls step until its result is final. If a send is unanswered, it first waits
// until the server has finished with it. The queue rejects everything meanwhile.
//
// It returns an error if the partition is gone, diskguard.ErrUnsaved, or
// backend.ErrOutcomeUnknown if the partition is broken or the store closes.
func (s *sendRecovery) resolve(ctx context.Context, unanswered *driver.Unanswered, step func() error) error {
	if unanswered == nil {
		// The first try is part of a normal send, and seldom fails.
		if final, err := finalResult(step()); final {
			// After an error, the log may have batches that the producer state lacks.
			s.state.synced = s.state.synced && err == nil
			return err
		}
	}
	s.bounds.endSend() // readers do not wait for a recovery
	s.queue.reject(errUnresolved)
	defer s.queue.accept()
	s.state.synced = false // the server may have restarted
	for backoff := minBackoff; ; backoff = min(2*backoff, maxBackoff) {
		err := ctx.Err()
		if unanswered != nil && err == nil {
			if err = unanswered.Settle(ctx); err == nil {
				s.gate.endSend()
				err = s.checkSaved(ctx, s.failed)
			}
			if errors.Is(err, diskguard.ErrUnsaved) {
				return unsavedResult(unanswered)
			}
			if err == nil {
				unanswered = nil
			}
		}
		if err == nil {
			if err = s.fencer.fence(ctx); err == nil {
				err = step()
			}
			if final, err := finalResult(err); final {
				return err
			}
		}
		if !sleep(ctx, backoff) {
			if s.env.tenure.refused() != nil {
				return errMovedDuringSend
			}
			return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, err)
		}
	}
}

// finalResult reports whether a retry would change nothing, and returns the batch's error.
func finalResult(err error) (final bool, result error) {
	if errors.Is(err, backend.ErrStorage) {
		return true, fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, err)
	}
	return err == nil || isGone(err), err
}

// checkSaved suspends the partition and returns diskguard.ErrUnsaved if its log ends with
// unsaved messages.
func (s *sendRecovery) checkSaved(ctx context.Context, known driver.FailedSend) error {
	from, unsaved, err := s.suspension.findUnsaved(ctx, known)
	switch {
	case err != nil && driver.Code(err) == 0:
		return err
	case !unsaved: // the caller's next poll reports an error of the server
		s.bounds.freezeEnd(false)
		return nil
	}
	s.state.reset()
	s.torn.verified = 0
	s.suspension.recordFailedSend(ctx, known)
	s.suspension.suspend(from, known)
	return diskguard.ErrUnsaved
}

// finishFence stores an additional fence whose commit has failed, however long that takes. The
// log end offset stands still until then, and no further batch may come.
func (s *sendRecovery) finishFence(ctx context.Context) {
	if !s.fencer.due || !s.bounds.snapshot().fencing {
		return
	}
	// After a final error, the next batch tries again and reports it.
	_ = s.resolve(ctx, nil, func() error {
		if s.deleted() {
			return backend.ErrUnknownTopic
		}
		return s.fencer.fence(ctx)
	})
}

// fenceFirstRecords adds a fence behind a log's first records, before they are acknowledged.
// Its errors are those of resolve.
//
// A server that has not loaded a partition, or fails to read it, describes it as empty. The
// next owner would then put its fence at the start, and hide every record. A stored fence
// proves how far the log has reached, as a checkpoint does some seconds later.
func (s *sendRecovery) fenceFirstRecords(ctx context.Context, end int64) error {
	if !s.env.Term.Stamps() || s.hidden.fenceList().Latest().Offset >= min(end, provenEnd) {
		return nil
	}
	s.bounds.confirmEnd(end)
	s.fencer.due = true
	return s.resolve(ctx, nil, func() error { return s.fencer.fence(ctx) })
}
