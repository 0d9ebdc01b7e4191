package partition

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/record"
)

// endRefreshAge is the age at which a send refreshes the log end offset first. If native
// clients write too, the batch is searched for from that offset.
const endRefreshAge = time.Second

// writer sends a partition's queued batches. Its goroutine runs while there is work. This file
// is the normal send, from top to bottom; recovery handles every other outcome.
//
// Invariant: at most one send is in flight, and the next is planned only when the outcome of
// that one is known. Batches therefore reach the log in the order of the queue.
type writer struct {
	*identity
	queue    *queue
	gate     *sendGate
	state    *appendState
	torn     *tornWrites
	recovery *sendRecovery

	bounds  *logBounds
	hidden  *hiddenOffsets
	history *epochHistory
	txns    *txnIndex
	skew    *timestampSkew
	log     *storedLog
	scanner *scanner
	fencer  *fencer
	cache   *batchcache.Partition
	stats   *topicStats

	started bool // the log has been checked for unsaved messages
}

func newWriter(p *Partition) *writer {
	w := &writer{
		identity: p.identity, gate: &sendGate{attempt: newMutex()}, torn: &tornWrites{identity: p.identity, log: p.log},
		bounds: p.bounds, hidden: p.hidden, history: p.history, txns: p.txns, skew: p.skew,
		log: p.log, scanner: p.scanner, fencer: p.fencer, cache: p.cache, stats: p.stats,
	}
	w.queue = newQueue(w.env.cfg.SendBytes, w.env.queued, func() bool { return w.env.Tasks.Go(w.run) })
	w.state = &appendState{identity: w.identity, bounds: w.bounds, txns: w.txns, scanner: w.scanner, torn: w.torn}
	w.state.forgetProducers()
	w.state.inherited = w.env.ProducerIDs != nil && w.env.ProducerIDs.Unused()
	w.recovery = &sendRecovery{
		identity: w.identity, queue: w.queue, gate: w.gate, state: w.state, torn: w.torn, bounds: w.bounds, hidden: w.hidden, log: w.log, fencer: w.fencer,
		finder: sendFinder{w.bounds, w.hidden, w.log, w.scanner}, suspension: suspension{w.identity, w.bounds},
	}
	return w
}

// run works through the queue.
func (w *writer) run(ctx context.Context) {
	for {
		batches, queries := w.queue.take()
		if batches == nil && queries == nil {
			return
		}
		w.answer(ctx, queries)
		began := time.Now()
		// Each element is attempted as one request.
		for todo := [][]*pending{batches}; len(todo) > 0; {
			locked := w.gate.attempt.lock(ctx) == nil
			retry := w.attempt(ctx, todo[0])
			if locked {
				w.gate.attempt.unlock()
			}
			todo = append(retry, todo[1:]...)
		}
		for _, b := range batches {
			w.queue.release(b)
		}
		w.recovery.finishFence(ctx)
		w.queue.gather(len(batches), time.Since(began))
	}
}

// attempt tries to store batches with one request. It returns the groups to attempt next.
// All other batches have their result.
func (w *writer) attempt(ctx context.Context, batches []*pending) (retry [][]*pending) {
	batches = slices.DeleteFunc(slices.Clone(batches), func(b *pending) bool { return !b.awaited() })
	if len(batches) == 0 {
		return nil
	}
	if n := independent(batches); n < len(batches) {
		return [][]*pending{batches[:n], batches[n:]}
	}
	if err := w.prepare(ctx, batches); err != nil {
		failAll(batches, err)
		return nil
	}
	switch discarded, err := w.recovery.discardPartial(ctx, batches); {
	case err != nil:
		failAll(batches, err)
		return nil
	case discarded:
		return [][]*pending{batches}
	case w.torn.mustVerify() && len(batches) > 1:
		return [][]*pending{batches[:1], batches[1:]}
	}
	r := w.state.plan(batches)
	if len(r.batches) == 0 {
		return nil
	}
	defer w.txns.endRequest()
	if err := w.beforeSend(ctx, r); err != nil {
		failAll(batches, notSent(err))
		return nil
	}
	w.bounds.beginSend(r.base)
	defer w.bounds.endSend()
	at, retry, err := w.store(ctx, r)
	if err == nil && retry == nil {
		err = w.complete(ctx, r, at)
	}
	if err != nil {
		failAll(r.unresolved(), err)
	}
	return retry
}

// prepare makes sure that the partition exists, that its end is known, and that the
// producer state suffices to judge the batches.
//
// A native client may have recreated the topic since the catalog's last refresh, which is
// at most a second ago while there is work. The records then go to the new topic and stay
// there. The end of its log reveals that, and the result is backend.ErrOutcomeUnknown or
// backend.ErrStorage.
func (w *writer) prepare(ctx context.Context, batches []*pending) error {
	switch refusal := w.notServed(); {
	case refusal != nil:
		return refusal
	case ctx.Err() != nil:
		return backend.ErrUnavailable
	case w.torn.misindexed && len(batches) > 0:
		return errMisindexed
	case w.env.Guard.Rejects(w.id):
		return diskguard.ErrUnsaved
	}
	if !w.started {
		if err := w.recovery.checkSaved(ctx, driver.FailedSend{}); err != nil {
			return notSent(err)
		}
		w.started = true
	}
	if err := w.fencer.fence(ctx); err != nil {
		return notSent(err)
	}
	truncations := w.bounds.truncationCount()
	end, err := w.currentEnd(ctx)
	if err != nil {
		return notSent(err)
	}
	w.state.sync(end, truncations)
	if err := w.txns.catchUp(ctx, w.scanner); err != nil {
		return notSent(err)
	}
	if slices.ContainsFunc(batches, func(b *pending) bool { return b.batch.ProducerID >= 0 }) {
		return w.state.recoverProducers(ctx, func() bool { return w.state.needsTail(batches) })
	}
	return nil
}

// currentEnd returns a log end offset that is recent enough for a send.
func (w *writer) currentEnd(ctx context.Context) (int64, error) {
	s := w.bounds.snapshot()
	switch endAt, _ := w.stats.confirmedAt(s.endAt, s.endMarkedAt); {
	case !w.state.synced || !s.known():
		bounds, err := w.log.probe(ctx)
		return bounds.End, err
	case !w.env.cfg.SoleWriter && time.Since(endAt) > endRefreshAge:
		return w.log.refreshEnd(ctx)
	}
	return s.end, nil
}

// beforeSend stores what readers must know about the records, and confirms the lease.
func (w *writer) beforeSend(ctx context.Context, r *request) error {
	if err := w.txns.beginRequest(ctx, r); err != nil {
		return err
	}
	if err := w.history.save(ctx, w.bounds); err != nil {
		return err
	}
	now, skew := w.env.Now().UnixMilli(), int64(0)
	for _, b := range r.batches {
		skew = max(skew, b.batch.MaxTimestamp-now)
	}
	if err := w.skew.raise(ctx, skew); err != nil {
		return err
	}
	// Iggy accepts records from anyone. After a pause of this process, the producers may
	// have sent these batches to the gateway that took over.
	return w.env.Meta.Current(ctx)
}

// store sends a request. It returns where its messages are, or the groups to attempt instead,
// or the error of all its batches.
func (w *writer) store(ctx context.Context, r *request) (at placement, retry [][]*pending, err error) {
	if w.torn.mustVerify() {
		at, err = w.recovery.sendVerified(ctx, r, w.send)
		return at, nil, err
	}
	receipt, _, err := w.send(ctx, w.torn.verified, r.base, r)
	if err != nil {
		return w.recovery.afterError(ctx, r, err)
	}
	w.recovery.denied = false
	at, err = w.locate(ctx, r, receipt)
	return at, nil, err
}

// send sends a request, unless the topic is being deleted or is gone. base is the lowest
// offset that it can get. connection and used are those of driver.TornWrites.SendOn.
//
// An unanswered send stays in flight until resolve has settled it, and the log end offset
// stays frozen until checkSaved.
func (w *writer) send(ctx context.Context, connection uint64, base int64, r *request) (receipt driver.Receipt, used uint64, err error) {
	if !w.gate.beginSend() {
		return receipt, 0, fmt.Errorf("%w: topic %s is being deleted", backend.ErrUnavailable, w.at.Name)
	}
	if err := w.notServed(); err != nil { // the preparation took longer than the deletion or the release waited
		w.gate.endSend()
		return receipt, 0, err
	}
	w.bounds.freezeEnd(w.env.caps.FailedWrites != nil)
	runs := make([]*driver.Run, len(r.batches))
	for i, b := range r.batches {
		if runs[i] = b.run; w.env.Term.Stamps() {
			b.run.Stamp(w.hidden.fenceList().Writer())
		}
	}
	if torn := w.env.caps.TornWrites; torn != nil {
		used, err = torn.SendOn(ctx, connection, w.at, w.index, runs...)
	} else {
		receipt, err = w.env.Server.Send(ctx, w.at, w.index, runs...)
	}
	if unanswered := driver.AsUnanswered(err); unanswered != nil {
		last := runs[len(runs)-1]
		w.fencer.due = w.env.Term.Stamps()
		w.recovery.failed = unanswered.FailedSend(last.ID(len(last.Entries)-1), uint64(base+r.count))
	} else {
		w.bounds.freezeEnd(false)
		w.gate.endSend()
	}
	return receipt, used, err
}

// locate finds the offsets of an acknowledged send. It polls if the server does not return them.
func (w *writer) locate(ctx context.Context, r *request, receipt driver.Receipt) (at placement, err error) {
	// An offset below the expected one means that the log has shrunk, which a poll reports.
	if base := int64(receipt.BaseOffset); receipt.HasOffset && base >= r.base {
		return placement{base, base + r.count}, nil
	}
	expected := r.base + r.count
	if w.env.cfg.SoleWriter && w.env.Term == nil && !receipt.HasOffset && !w.env.caps.SparseOffsets {
		return placement{r.base, expected}, nil
	}
	err = w.recovery.resolve(ctx, nil, func() (err error) {
		at.base = r.base
		if at.end, err = w.log.refreshEnd(ctx); err == nil && (at.end > expected || w.state.foreign || receipt.HasOffset || w.env.caps.SparseOffsets) {
			// Another client has written too. If that write failed, ours cannot be read. Or the
			// server gave no offset because it took the send for a duplicate.
			at.base, err = r.find(ctx, w.scanner.scanBackward, at.end)
		}
		return err
	})
	if err == nil && (at.base < 0 || at.end < expected) {
		err = w.recovery.reportVanished(at.end, expected)
	}
	return at, err
}

// complete publishes and acknowledges a request whose messages are stored.
func (w *writer) complete(ctx context.Context, r *request, at placement) error {
	if err := w.recovery.fenceFirstRecords(ctx, at.end); err != nil {
		w.state.reset()
		return err
	}
	r.draft.Commit(at.base)
	w.state.foreign = at.end > at.base+r.count
	w.state.advance(at.end)
	w.bounds.checkpoint.observe(at.end)
	start := int64(-1)
	if w.log.storedStart(ctx) >= 0 {
		start = w.bounds.visible().Start
	}
	offset, batches, buffers := at.base, make([]record.Batch, len(r.batches)), make([]*batchcache.Buffer, len(r.batches))
	for i, b := range r.batches {
		b.batch.SetBaseOffset(offset)
		offset += int64(b.batch.Count)
		batches[i], buffers[i] = b.batch, b.buffer
	}
	w.txns.applyRequest(batches)
	w.publish(batches, at.end, buffers...)
	for i, b := range r.batches {
		result := backend.Appended{BaseOffset: batches[i].BaseOffset, LogStart: start, AppendTime: -1}
		if batches[i].LogAppendTime() {
			result.AppendTime = batches[i].MaxTimestamp
		}
		w.stats.envelopes.add(w.identity, b.envelopes)
		b.buffer.Release() // only readers use it from now on
		b.resolve(result)
	}
	for _, b := range r.dependent {
		b.resolve(b.verdict.shifted(r.base, at.base).result(start))
	}
	return nil
}

// publish makes stored batches available to readers. Their base offsets are set, and end
// is at or after the last of them. The cache takes its own references to the buffers.
func (w *writer) publish(batches []record.Batch, end int64, buffers ...*batchcache.Buffer) {
	w.bounds.confirmEnd(end) // first, so that no reader gets a record past the end
	w.cache.AddBatches(batches, buffers)
	if !w.bounds.endSend() {
		w.bounds.watchers.Wake()
	}
}

// notSent translates the error of a step before a send, when no record has been written.
func notSent(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, backend.ErrOutcomeUnknown), errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%w: %v", backend.ErrUnavailable, err)
	case driver.Code(err) != 0:
		return fmt.Errorf("%w: %w", backend.ErrUnavailable, err)
	}
	return err
}
