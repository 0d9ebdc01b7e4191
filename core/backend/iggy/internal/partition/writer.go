package partition

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/producerstate"
)

// endRefreshAge is the age at which a send refreshes the log end offset first. If native
// clients write too, the batch is searched for from that offset.
const endRefreshAge = time.Second

// writer sends a partition's queued batches, one request at a time. Its goroutine runs
// while there is work.
type writer struct {
	p     *Partition
	env   *shared
	queue *queue
	gate  sendGate

	// The rest belongs to the goroutine.

	started bool
	// next is the expected log end offset. It is synced if the server has answered every
	// request since it was read.
	next   int64
	synced bool
	// foreign is true if another client has written since our messages were last read back.
	foreign bool
	denied  bool // it has been logged that the server denies writes

	// producers covers every batch before the offset recovered, except those that tail has not
	// read yet. It covers none if recovered is -1.
	producers producerstate.Table
	recovered int64
	tail      tailReader
	expiredAt time.Time
	// truncations is the number of accepted truncations that producers reflects.
	truncations int
	// inherited is true while the log cannot have a producer id that this gateway has issued.
	inherited bool

	// verified is the connection whose first message was read back, or 0.
	verified uint64
	// misindexed is true if the server would not find anything that is written.
	misindexed bool
	lastMisses gaps.Misses // polls that did not find the last message
	// failed identifies the last unanswered send, if the server reported a failed write.
	failed driver.FailedSend
	// mustFence is true if an unanswered send can still add messages that count.
	mustFence bool
}

func newWriter(p *Partition) *writer {
	w := &writer{p: p, env: p.env, gate: sendGate{attempt: make(chan struct{}, 1)}}
	w.forgetProducers()
	w.inherited = p.env.ProducerIDs != nil && p.env.ProducerIDs.Unused()
	w.queue = newQueue(p.env.cfg.SendBytes, p.env.queued, func() bool { return p.env.Tasks.Go(w.run) })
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
		// Each element is attempted as one request.
		for todo := [][]*pending{batches}; len(todo) > 0; {
			locked := w.gate.lock(ctx)
			retry := w.attempt(ctx, todo[0])
			if locked {
				w.gate.unlock()
			}
			todo = append(retry, todo[1:]...)
		}
		for _, b := range batches {
			w.queue.release(b)
		}
		w.finishFence(ctx)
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
	switch discarded, err := w.discardPartial(ctx, batches); {
	case err != nil:
		failAll(batches, err)
		return nil
	case discarded:
		return [][]*pending{batches}
	case w.mustVerify() && len(batches) > 1:
		return [][]*pending{batches[:1], batches[1:]}
	}
	r := w.plan(batches)
	if len(r.batches) == 0 {
		return nil
	}
	defer w.p.endRequest()
	if err := w.beforeSend(ctx, r); err != nil {
		failAll(batches, notSent(err))
		return nil
	}
	r.collectMessages()
	if w.mustVerify() {
		w.sendVerified(ctx, r)
		return nil
	}
	receipt, _, err := w.send(ctx, w.verified, r.base, r.messages)
	return w.conclude(ctx, r, receipt, err)
}

// prepare makes sure that the partition exists, that its end is known, and that the
// producer state suffices to judge the batches.
//
// A native client may have recreated the topic since the catalog's last refresh, which is
// at most a second ago while there is work. The records then go to the new topic and stay
// there. The end of its log reveals that, and the result is backend.ErrOutcomeUnknown or
// backend.ErrStorage.
func (w *writer) prepare(ctx context.Context, batches []*pending) error {
	switch {
	case ctx.Err() != nil:
		return backend.ErrUnavailable
	case w.p.deleted():
		return backend.ErrUnknownTopic
	case w.misindexed && len(batches) > 0:
		return errMisindexed
	case w.env.Guard.Rejects(w.p.id):
		return diskguard.ErrUnsaved
	}
	if !w.started {
		if err := w.checkSaved(ctx, driver.FailedSend{}); err != nil {
			return notSent(err)
		}
		w.started = true
	}
	if err := w.fence(ctx); err != nil {
		return notSent(err)
	}
	truncations := w.p.beginPoll().truncations
	end, err := w.currentEnd(ctx)
	if err != nil {
		return notSent(err)
	}
	// Lost records take their producers' state with them, even if native clients have refilled the log.
	if end < w.recovered || truncations != w.truncations {
		w.forgetProducers()
		w.truncations = truncations
	}
	w.foreign = w.foreign || end > w.next
	if !w.synced {
		w.synced, w.next = true, end
	}
	w.advance(end) // only native clients, which have no producer state, can have written
	if err := w.p.catchUp(ctx); err != nil {
		return notSent(err)
	}
	if slices.ContainsFunc(batches, func(b *pending) bool { return b.batch.ProducerID >= 0 }) {
		return w.recoverProducers(ctx, func() bool { return w.needsTail(batches) })
	}
	return nil
}

// advance moves next over records that need no recovery.
func (w *writer) advance(end int64) {
	if w.recovered == w.next {
		w.recovered = end
	}
	w.next = end
}

// reset makes the next attempt read the log's end and its producers again.
func (w *writer) reset() {
	w.forgetProducers()
	w.synced = false
}

func (w *writer) forgetProducers() {
	w.producers, w.recovered = producerstate.Table{Pinned: w.p.inTransaction}, -1
}

// currentEnd returns a log end offset that is recent enough for a send.
func (w *writer) currentEnd(ctx context.Context) (int64, error) {
	p := w.p
	p.mu.Lock()
	end, known := p.end, !p.startAt.IsZero() && !p.endAt.IsZero() && p.loss == nil
	endAt, _ := p.stats.confirmedAt(p.endAt, p.endMarkedAt)
	p.mu.Unlock()
	switch {
	case !w.synced || !known:
		bounds, err := p.probe(ctx)
		return bounds.End, err
	case !w.env.cfg.SoleWriter && time.Since(endAt) > endRefreshAge:
		return p.refreshEnd(ctx)
	}
	return end, nil
}

// beforeSend stores what readers must know about the records, and confirms the lease.
func (w *writer) beforeSend(ctx context.Context, r *request) error {
	if err := w.p.beginRequest(ctx, r); err != nil {
		return err
	}
	if err := w.p.saveHistory(ctx); err != nil {
		return err
	}
	now, skew := w.env.Now().UnixMilli(), int64(0)
	for _, b := range r.batches {
		skew = max(skew, b.batch.MaxTimestamp-now)
	}
	if err := w.p.raiseSkew(ctx, skew); err != nil {
		return err
	}
	// Iggy accepts records from anyone. After a pause of this process, the producers may
	// have sent these batches to the gateway that took over.
	return w.env.Meta.Current(ctx)
}

// send sends messages, unless the topic is being deleted or is gone. base is the lowest
// offset that they can get. connection and used are those of driver.TornWrites.SendOn.
//
// An unanswered send stays in flight until resolve has settled it, and the log end offset
// stays frozen until checkSaved.
func (w *writer) send(ctx context.Context, connection uint64, base int64, messages []message.Message) (receipt driver.Receipt, used uint64, err error) {
	p := w.p
	if !w.gate.beginSend() {
		return receipt, 0, fmt.Errorf("%w: topic %s is being deleted", backend.ErrUnavailable, p.at.Name)
	}
	if p.deleted() { // the preparation took longer than the deletion waited
		w.gate.endSend()
		return receipt, 0, backend.ErrUnknownTopic
	}
	p.freezeEnd(w.env.caps.FailedWrites != nil)
	run := driver.Encode(w.env.caps.Layout, w.withEpoch(messages))
	defer run.Release()
	if torn := w.env.caps.TornWrites; torn != nil {
		used, err = torn.SendOn(ctx, connection, p.at, p.index, run)
	} else {
		receipt, err = w.env.Server.Send(ctx, p.at, p.index, run)
	}
	if unanswered := driver.AsUnanswered(err); unanswered != nil {
		w.mustFence = w.env.Term.Stamps()
		w.failed = unanswered.FailedSend(messages[len(messages)-1].Header.Id, uint64(base)+uint64(len(messages)))
	} else {
		p.freezeEnd(false)
		w.gate.endSend()
	}
	return receipt, used, err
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
