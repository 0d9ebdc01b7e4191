package partition

import (
	"context"
	"errors"
	"fmt"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/record"
)

// minBackoff and maxBackoff limit the wait between two requests to an unreachable server.
const (
	minBackoff = 20 * time.Millisecond
	maxBackoff = time.Second
)

// errUnresolved rejects batches while the outcome of an earlier send is unknown.
var errUnresolved = fmt.Errorf("%w: the outcome of an earlier request is not known yet", backend.ErrUnavailable)

// conclude handles the result of a send. It returns the groups to attempt again. All other
// batches have their result.
func (w *writer) conclude(ctx context.Context, r *request, receipt driver.Receipt, err error) (retry [][]*pending) {
	switch unanswered, code := driver.AsUnanswered(err), driver.Code(err); {
	case err == nil:
		w.denied = false
		w.locate(ctx, r, receipt)
	case unanswered != nil:
		w.verified = 0
		return w.recoverUnanswered(ctx, r, unanswered)
	case errors.Is(err, driver.ErrConnectionChanged):
		w.verified, w.synced = 0, false
		return [][]*pending{r.unresolved()}
	case code != 0 && len(r.batches) > 1 && goneError(err) == nil && code != ierror.UnauthorizedCode:
		// The server may have rejected only one of them, so send each alone.
		for _, b := range r.unresolved() {
			retry = append(retry, []*pending{b})
		}
	default:
		failAll(r.unresolved(), w.sendError(err))
	}
	return retry
}

// sendError translates the error of a send that was rejected or never reached the server.
func (w *writer) sendError(err error) error {
	code := driver.Code(err)
	if code == 0 {
		w.synced = false
		if err = notSent(err); !errors.Is(err, backend.ErrUnavailable) && !isGone(err) {
			// This is unexpected. If the records were written, the next attempt finds them.
			err = fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, err)
		}
		return err
	}
	kind := goneError(err)
	switch {
	case kind != nil:
		w.p.invalidate()
		w.synced = false
	case code == ierror.TooBigUserHeadersCode, code == ierror.TooBigMessagePayloadCode:
		kind = backend.ErrTooLarge
	default:
		kind = backend.ErrUnavailable
	}
	if code == ierror.UnauthorizedCode && !w.denied {
		w.denied = true
		w.env.Log.Error("Iggy denies writes to a topic; give the gateway's user the permissions to send and poll messages there", w.p.fields(zap.Error(err))...)
	}
	return fmt.Errorf("%w: send to partition %d of %s: %w", kind, w.p.index, w.p.at.Name, err)
}

// locate finds the offsets of an acknowledged send, and completes it.
func (w *writer) locate(ctx context.Context, r *request, receipt driver.Receipt) {
	// An offset below the expected one means that the log has shrunk, which a poll reports.
	if base := int64(receipt.BaseOffset); receipt.HasOffset && base >= r.base {
		w.complete(ctx, r, base, base+r.count)
		return
	}
	expected := r.base + r.count
	if w.env.cfg.SoleWriter && w.env.Term == nil && !receipt.HasOffset && !w.env.caps.SparseOffsets {
		w.complete(ctx, r, r.base, expected)
		return
	}
	var base, end int64
	err := w.resolve(ctx, nil, func() (err error) {
		base = r.base
		if end, err = w.p.refreshEnd(ctx); err == nil && (end > expected || w.foreign || receipt.HasOffset || w.env.caps.SparseOffsets) {
			// Another client has written too. If that write failed, ours cannot be read. Or the
			// server gave no offset because it took the send for a duplicate.
			base, err = r.find(ctx, w.p.scanBackward, end)
		}
		return err
	})
	switch {
	case err != nil:
		failAll(r.unresolved(), err)
	case base < 0 || end < expected:
		failAll(r.unresolved(), w.reportVanished(end, expected))
	default:
		w.complete(ctx, r, base, end)
	}
}

// reportVanished handles records that the server has acknowledged and does not have.
func (w *writer) reportVanished(end, expected int64) error {
	w.env.Log.Error("records that the Iggy server has acknowledged are not in its log", w.p.fields(zap.Int64("end", end), zap.Int64("expected", expected))...)
	w.p.invalidate()
	w.synced, w.verified = false, 0
	return backend.ErrOutcomeUnknown
}

// recoverUnanswered finds out from the log whether an unanswered send was stored. It
// completes the send, or returns its batches to be sent again.
func (w *writer) recoverUnanswered(ctx context.Context, r *request, unanswered *driver.Unanswered) (retry [][]*pending) {
	p := w.p
	for _, b := range r.batches {
		b.unanswered = true
	}
	p.hold()
	var base, end int64
	var count int
	err := w.resolve(ctx, unanswered, func() (err error) {
		if end, err = p.refreshEnd(ctx); err != nil {
			return err
		}
		if base, count = -1, 0; end > r.base {
			base, err = r.find(ctx, p.Scan, end)
		}
		if err == nil && base >= 0 {
			count, err = p.countStored(ctx, base, end, r.messages)
		}
		return err
	})
	if err == nil && count > 0 && count < len(r.messages) {
		w.env.Log.Warn("the Iggy server was killed during a write and kept only the first messages of a request; all are sent again, and consumers skip the first copies",
			p.fields(zap.Int64("first", base), zap.Int64("last", base+int64(count)-1))...)
		err = w.discard(ctx, gaps.Range{First: base, Next: base + int64(count)})
	}
	p.unhold()
	switch {
	case err != nil:
		failAll(r.unresolved(), err)
	case count == len(r.messages):
		w.complete(ctx, r, base, end)
	default:
		return [][]*pending{r.unresolved()}
	}
	return nil
}

// resolve calls step until its result is final. If a send is unanswered, it first waits
// until the server has finished with it. The queue rejects everything meanwhile.
//
// It returns an error if the partition is gone, diskguard.ErrUnsaved, or
// backend.ErrOutcomeUnknown if the partition is broken or the store closes.
func (w *writer) resolve(ctx context.Context, unanswered *driver.Unanswered, step func() error) error {
	if unanswered == nil {
		// The first try is part of a normal send, and seldom fails.
		if final, err := finalResult(step()); final {
			// After an error, the log may have batches that the producer state lacks.
			w.synced = w.synced && err == nil
			return err
		}
	}
	w.queue.reject(errUnresolved)
	defer w.queue.accept()
	w.synced = false // the server may have restarted
	for backoff := minBackoff; ; backoff = min(2*backoff, maxBackoff) {
		err := ctx.Err()
		if unanswered != nil && err == nil {
			if err = unanswered.Settle(ctx); err == nil {
				w.gate.endSend()
				err = w.checkSaved(ctx, w.failed)
			}
			if errors.Is(err, diskguard.ErrUnsaved) {
				return unsavedResult(unanswered)
			}
			if err == nil {
				unanswered = nil
			}
		}
		if err == nil {
			var final bool
			if final, err = finalResult(w.afterFence(ctx, step)); final {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, err)
		case <-time.After(backoff):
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

// complete publishes and acknowledges a request whose messages are stored from base on. end
// is the log end offset.
func (w *writer) complete(ctx context.Context, r *request, base, end int64) {
	p := w.p
	if err := w.fenceFirstRecords(ctx, end); err != nil {
		w.reset()
		failAll(r.unresolved(), err)
		return
	}
	r.draft.Commit(base)
	w.foreign = end > base+r.count
	w.advance(end)
	p.checkpoint.observe(end)
	start := p.visibleStart(ctx)
	offset, batches, buffers := base, make([]record.Batch, len(r.batches)), make([]*batchcache.Buffer, len(r.batches))
	for i, b := range r.batches {
		b.batch.SetBaseOffset(offset)
		offset += int64(b.batch.Count)
		batches[i], buffers[i] = b.batch, b.buffer
	}
	p.applyRequest(batches)
	p.publish(batches, end, buffers...)
	for i, b := range r.batches {
		result := backend.Appended{BaseOffset: batches[i].BaseOffset, LogStart: start, AppendTime: -1}
		if batches[i].LogAppendTime() {
			result.AppendTime = batches[i].MaxTimestamp
		}
		p.addEnvelopes(b.envelopes)
		if !b.unanswered {
			b.buffer.Release() // only readers use it from now on
		}
		b.resolve(result)
	}
	for _, b := range r.dependent {
		b.resolve(b.verdict.shifted(r.base, base).result(start))
	}
}
