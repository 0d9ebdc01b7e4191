package writer

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/clock"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/base"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/recovery"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/txn"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/watch"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// This file is the writer's goroutine. writeLoop takes batches from the queue (queue.go), and storeAll calls attempt
// until each has its result. An attempt is steps 3 to 7 of the outline in the package's comment: prepare,
// appendState.plan (producers.go), beforeSend, send and complete.

const (
	// endRefreshAge is how old the known end of the log may be before a send polls for it again. If native clients
	// write too, a sent batch has to be searched for, starting at the known end. A recent end keeps that search short.
	endRefreshAge = time.Second
	// MaxDisplacements is how often a batch in the batch format may lose its planned position to a native client's
	// write before its producer gets an error. Each time leaves a copy in Iggy that readers skip.
	MaxDisplacements = 4
	// The first promptResends resends are immediate, and each further one waits for resendPause. A resend may store a
	// fence, so a server that fails every send would otherwise get a flood of writes to the journal.
	promptResends = 10
	resendPause   = 250 * time.Millisecond
)

// Shared is what the writers of all partitions have in common.
type Shared struct {
	part.Config
	Now          func() time.Time
	buffers      batchcache.Pool
	queuedBytes  *semaphore.Weighted
	encodeSlots  *semaphore.Weighted // batches that are being encoded, whose memory queuedBytes does not cover yet
	rebuildSlots *semaphore.Weighted // logs that are read to recover producer state
}

// NewShared returns the shared state of writers.
func NewShared(cfg part.Config, now func() time.Time) *Shared {
	return &Shared{
		Config:       cfg,
		Now:          now,
		queuedBytes:  semaphore.NewWeighted(MaxQueuedBytes),
		encodeSlots:  semaphore.NewWeighted(int64(runtime.GOMAXPROCS(0))),
		rebuildSlots: semaphore.NewWeighted(MaxRebuilds),
	}
}

// Bounds is what a Writer needs of a bounds.Tracker.
type Bounds interface {
	Snapshot() bounds.Snapshot
	Positions() bounds.Extent
	Visible() backend.Bounds
	TruncationCount() int
	EndConfirmedWithin(ctx context.Context, age time.Duration) bool
	BeginSend(firstOffset int64)
	ObserveDurable(message.Position)
	ConfirmEnd(message.Position)
	ObserveMessages(truncationCount int, first, last logend.Landmark, fromStart bool)
	EndSend() (wasSending bool)
}

// Deps are the dependencies of a Writer. The embedded recovery.Deps supplies Partition, IggyLog, Scanner, Cache (the
// batches kept for readers), and Gate (which keeps sends apart from a deletion of the topic).
type Deps struct {
	recovery.Deps
	*Shared
	Bounds        Bounds
	LeaderEpochs  *bounds.History
	TimestampSkew *bounds.Skew  // how far timestamps have been ahead of the server's clock
	Sizes         *bounds.Sizes // statistics on the sizes of messages
	Watchers      *watch.List   // the consumers that wait for records
	Format        format.Format
	Bases         *base.Store
	Caps          driver.Capabilities // what this kind of Iggy server can do
	Txns          *txn.Index
	Envelopes     *Envelopes // counts the records that do not fit a plain Iggy message
	Tasks         *tasks.Group
	ProducerIDs   ProducerIDs
}

// ProducerIDs is what a Writer needs of a *metastore.ProducerIDs. A producer whose ID this gateway has issued has no
// batches from earlier gateways, so the writer need not search the log for them.
type ProducerIDs interface {
	// Unused reports whether this gateway has issued no producer ID yet.
	Unused() bool
	// Issued reports whether this gateway has issued the ID.
	Issued(id int64) bool
}

// SharedProducerIDs is for one of several active gateways. Any producer may have written through
// another gateway, so the writer can never skip the search for its batches.
type SharedProducerIDs struct{}

func (SharedProducerIDs) Unused() bool      { return false }
func (SharedProducerIDs) Issued(int64) bool { return false }

// Writer sends a partition's queued batches. Its goroutine runs while there is work.
//
// Invariant: at most one send is in flight, and the next is planned only when the outcome of
// that one is known. Batches therefore reach the log in the order of the queue.
type Writer struct {
	Deps
	// Appends records when the writer has written at which position, by the gateway's own clock. It tells package
	// partition which records are recent, even if the server's clock is wrong.
	Appends clock.Appends
	// SendFailed is true if the latest send has failed. It and ResendCount show whether the partition has an outage. A
	// send does not count as failed if Iggy has only rejected the poll that looks for its outcome.
	SendFailed atomic.Bool
	// ResendCount counts the sends since the last success that ended with recovery.ErrResend, and so were not stored.
	ResendCount atomic.Int64

	queue  *queue
	state  *appendState
	sender *recovery.Sender
}

// New returns a writer with an empty queue.
func New(d Deps) *Writer {
	w := &Writer{Deps: d, state: &appendState{
		Shared: d.Shared, bounds: d.Bounds, leaderEpochs: d.LeaderEpochs, timestampSkew: d.TimestampSkew,
		txns: d.Txns, scanner: d.Scanner, format: d.Format, bases: d.Bases,
		producerIDs: d.ProducerIDs, logPredatesIssuedIDs: d.ProducerIDs.Unused(),
	}}
	w.queue = newQueue(d.SendBytes, d.queuedBytes, func() bool { return d.Tasks.Go(w.writeLoop) })
	w.sender = recovery.NewSender(d.Deps, d.Caps, w.queue, w.state)
	w.state.checkLastMessage = w.sender.CheckLastMessage
	w.state.admitImported = w.admitImported
	w.state.forgetProducers()
	return w
}

// Close fails the queued batches and all later ones.
func (w *Writer) Close(cause error) { w.queue.close(cause) }

// writeLoop is the writer's goroutine. It returns when the queue is empty.
func (w *Writer) writeLoop(ctx context.Context) {
	ctx = driver.WithCause(ctx, driver.CauseWrite) // labels the requests to Iggy in the metrics
	for {
		batches, queries := w.queue.take()
		if batches == nil && queries == nil {
			return
		}
		w.answerQueries(ctx, queries)
		began := time.Now()
		backlog := len(batches) > 1 && slices.ContainsFunc(batches, (*pendingBatch).isLarge)
		w.storeAll(ctx, batches)
		for _, b := range batches {
			w.queue.release(b)
		}
		w.sender.FinishFence(ctx) // if the commit of a fence has failed, this repeats it
		w.queue.gather(len(batches), backlog, time.Since(began))
	}
}

// storeAll makes attempts until every batch has its result.
func (w *Writer) storeAll(ctx context.Context, batches []*pendingBatch) {
	groups := [][]*pendingBatch{batches} // each group gets an attempt of its own, in this order
	resends := 0
	for len(groups) > 0 {
		// A deletion of the topic takes the same lock, and so waits for the attempt. Lock fails only at a shutdown. The
		// attempt is made even then: it sends nothing, but gives each batch its error.
		lockErr := w.Gate.AttemptLock.Lock(ctx)
		retry := w.attempt(ctx, groups[0])
		if lockErr == nil {
			w.Gate.AttemptLock.Unlock()
		}
		// attempt also returns batches that it has only divided into groups. Those count as a resend only if the
		// latest send has failed.
		if len(retry) > 0 && w.SendFailed.Load() {
			resends++
			if resends > promptResends {
				_ = backoff.Sleep(ctx, resendPause) // after a shutdown, the next attempt fails the batches
			}
		}
		groups = append(retry, groups[1:]...)
	}
}

// attempt tries to store batches with one send. It returns those that need another attempt, divided into groups: each
// group gets its own send, in that order. All other batches have their result when it returns.
func (w *Writer) attempt(ctx context.Context, batches []*pendingBatch) (retry [][]*pendingBatch) {
	// Leave out the batches whose callers have given up.
	batches = slices.DeleteFunc(slices.Clone(batches), func(b *pendingBatch) bool { return !b.callerWaits() })
	if len(batches) == 0 {
		return nil
	}
	// A batch that changes its producer's transaction or epoch must be stored before that producer's next is judged.
	if n := independentPrefixLen(batches); n < len(batches) {
		return [][]*pendingBatch{batches[:n], batches[n:]}
	}
	if err := w.prepare(ctx, batches); err != nil {
		failAll(batches, err)
		return nil
	}
	discarded, err := w.discardPartial(ctx, batches)
	if err != nil {
		failAll(batches, err)
		return nil
	}
	if discarded { // the producer state has to be rebuilt without the discarded messages
		return [][]*pendingBatch{batches}
	}
	// After a crash, some servers acknowledge a send that they cannot read. The sender therefore reads the first send
	// on each connection back, and needs it to have only one batch.
	if w.sender.MustVerify() && len(batches) > 1 {
		return [][]*pendingBatch{batches[:1], batches[1:]}
	}
	r := w.state.plan(batches)
	if len(r.batches) == 0 { // all were duplicates or invalid, and have their results
		return nil
	}
	defer w.Txns.EndRequest() // beforeSend calls BeginRequest
	if err := w.beforeSend(ctx, r); err != nil {
		failAll(batches, part.TranslateUnsent(err))
		return nil
	}
	return w.send(ctx, r)
}

// send sends a planned request, and acts on its outcome. Its result is that of attempt.
func (w *Writer) send(ctx context.Context, r *request) (retry [][]*pendingBatch) {
	w.Bounds.BeginSend(r.startMark.Offset) // readers of these offsets wait for Publish, instead of polling
	defer w.Bounds.EndSend()
	at, err := w.sender.Store(ctx, &r.Request)
	w.recordOutcome(err)
	switch {
	case errors.Is(err, recovery.ErrResend): // the send is not stored, and never will be
		return [][]*pendingBatch{r.batchesWithoutResult()}
	// Displaced means that a native client took the planned position. The first batch keeps the count for the request.
	case errors.Is(err, recovery.ErrDisplaced) && r.batches[0].displacementCount < MaxDisplacements-1:
		r.batches[0].displacementCount++
		return [][]*pendingBatch{r.batchesWithoutResult()}
	case errors.Is(err, recovery.ErrResendEach): // the server may have rejected the send for one batch
		return slices.Collect(slices.Chunk(r.batchesWithoutResult(), 1))
	case err != nil:
		failAll(r.batchesWithoutResult(), err)
		return nil
	}
	if err := w.complete(ctx, r, at); err != nil {
		failAll(r.batchesWithoutResult(), err)
	}
	return nil
}

// recordOutcome updates SendFailed and ResendCount after a send.
func (w *Writer) recordOutcome(err error) {
	_, pollRejected := errors.AsType[stored.RejectedPoll](err)
	w.SendFailed.Store(err != nil && !pollRejected)
	if err == nil {
		w.ResendCount.Store(0)
	} else if errors.Is(err, recovery.ErrResend) {
		w.ResendCount.Add(1)
	}
}

// prepare makes sure that the partition is served, that the end of its log is known, and that the producer state and
// the transaction index suffice to judge the batches.
//
// prepare relies on the gateway's latest list of Iggy's topics, which is at most a second old while there is work. If a
// native client has deleted and recreated the topic since then, the records go to the new topic, and stay there. The
// unexpected end of that log reveals this, and the producer gets backend.ErrOutcomeUnknown or backend.ErrStorage.
func (w *Writer) prepare(ctx context.Context, batches []*pendingBatch) error {
	if err := w.Partition.CheckServed(); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return backend.ErrUnavailable
	}
	// A server that cannot find the messages it stores gets no more batches. Queries are still answered.
	if err := w.sender.Misindexed(); err != nil && len(batches) > 0 {
		return err
	}
	if err := w.sender.Prepare(ctx); err != nil { // no earlier send can take effect after this
		return err
	}
	truncationCount := w.Bounds.TruncationCount()
	end, err := w.currentEnd(ctx)
	if err != nil {
		return part.TranslateUnsent(err)
	}
	w.state.observeLogEnd(end, truncationCount)
	if err := w.Txns.CatchUp(ctx, w.Scanner, w.Format); err != nil { // reads what the transaction index lacks
		return part.TranslateUnsent(err)
	}
	if slices.ContainsFunc(batches, (*pendingBatch).idempotent) {
		return w.state.recoverProducers(ctx, func() bool { return w.state.needsTail(batches) })
	}
	return nil
}

// discardPartial discards the parts of these batches that are already in the log, and
// reports whether there were any.
//
// A gateway that crashes before it has discarded a partly stored batch leaves that part
// behind. The recovered producer state shows it as the producer's last batch. When the
// whole batch arrives again, the part is discarded and the batch is stored.
func (w *Writer) discardPartial(ctx context.Context, batches []*pendingBatch) (discarded bool, err error) {
	for _, b := range batches {
		messages, start := w.state.storedPart(b)
		if len(messages) == 0 {
			continue
		}
		done, err := w.sender.DiscardPartial(ctx, start, messages)
		if err != nil {
			return false, err
		}
		discarded = discarded || done
	}
	if discarded {
		w.state.ForgetEndAndProducers()
	}
	return discarded, nil
}

// currentEnd returns the end of the log from which the next send is planned. It usually sends no request. It calls
// PollStartAndEnd, which also checks for lost records, if the end is unknown or in doubt. It calls RefreshEnd if native
// clients may have written since the end was last seen.
func (w *Writer) currentEnd(ctx context.Context) (end message.Mark, err error) {
	known := w.Bounds.Snapshot()
	// The writer does not trust its log end when it starts, or after a fault. In both cases records may have been lost,
	// except if it is just starting and the log is empty.
	mayHaveLost := !w.state.endTrusted && (w.state.hasReadEnd || known.End > 0)
	// Iggy reports the same end for a log of one message as for an empty one. So RefreshEnd would not show that a
	// native client has removed the only message. SoleWriter is the operator's promise that no such client writes.
	mayBeEmptied := !w.SoleWriter && known.End == 1
	switch {
	case !known.BoundsKnown(), mayHaveLost, mayBeEmptied:
		_, err = w.IggyLog.PollStartAndEnd(ctx)
	case !w.SoleWriter && !w.Bounds.EndConfirmedWithin(ctx, endRefreshAge):
		_, err = w.IggyLog.RefreshEnd(ctx)
	}
	if err == nil {
		err = w.Format.Refresh(ctx) // finds the offsets at the polled positions
	}
	return w.Bounds.Snapshot().Tail, err
}

// beforeSend stores in the journal what readers need in order to interpret the records: that the partition has
// transactions, its leader epochs, and how far timestamps are ahead of the server's clock. Last, it confirms the lease.
func (w *Writer) beforeSend(ctx context.Context, r *request) error {
	transactional := slices.ContainsFunc(r.batches, (*pendingBatch).transactional)
	if err := w.Txns.BeginRequest(ctx, r.startMark.Offset, transactional); err != nil {
		return err
	}
	if err := w.LeaderEpochs.Save(ctx, w.Bounds.Visible().Start); err != nil {
		return err
	}
	// appendTime is the present time by the gateway's clock, or by the server's if that is behind.
	appendTime := w.Now().UnixMilli() - w.Clock.ServerBehindMs()
	var skew int64 // how far the records' timestamps are ahead of the server's clock
	for _, b := range r.batches {
		skew = max(skew, b.batch.MaxTimestamp-appendTime)
	}
	if err := w.TimestampSkew.Raise(ctx, skew); err != nil {
		return err
	}
	// Iggy accepts records from anyone, so the gateway must check its own lease. If this process was suspended for a
	// while, another gateway may have taken over, and the producers may have sent it these batches again.
	return w.Partition.Journal.Current(ctx)
}

// complete finishes a request that was stored. It updates the producer state and the log's bounds, hands the batches to
// readers, and only then gives the producers their results.
func (w *Writer) complete(ctx context.Context, r *request, at recovery.Placement) error {
	// After a log's first send, this stores a fence. Iggy can wrongly describe a log as empty, and the fence proves to
	// later gateways that it is not.
	if err := w.sender.FenceFirstRecords(ctx, at.LogEnd); err != nil {
		w.state.ForgetEndAndProducers()
		return err
	}
	// If a native client wrote first, the request is later in the log than planned, and its offsets move with it. That
	// happens only in the record format, because a request in the batch format fails instead.
	shift := at.First - r.PlannedFirst
	first := shiftedMark(r.startMark, shift)
	next := shiftedMark(r.endMark, shift)

	r.draft.Commit(first.Offset) // enters the batches in the producer table, at their real offsets
	w.state.nativeClientWrote = at.LogEnd > next.Position
	// The writer's next send goes to at.LogEnd, behind any such native messages.
	w.state.advanceLogEnd(shiftedMark(next, at.LogEnd-next.Position))
	w.Bounds.ObserveDurable(at.LogEnd) // from now on, a shorter log has lost records
	w.Appends.Add(int64(at.First), w.Now().UnixMilli())
	logStart := int64(-1)                       // unknown
	if w.IggyLog.KnownOrPolledStart(ctx) >= 0 { // it is -1 if the poll fails
		logStart = w.Bounds.Visible().Start
	}
	sent := bounds.Span{First: first.Position, Next: next.Position, Bytes: r.size()}
	w.Sizes.Profile.Add(sent, w.Bounds.Positions().Start) // for estimates of the bytes in a range of the log

	batches := make([]record.Batch, len(r.batches))
	buffers := make([]*batchcache.Buffer, len(r.batches))
	for i, b := range r.batches {
		b.batch.SetBaseOffset(b.batch.BaseOffset + int64(shift))
		b.batch.SetLeaderEpoch(w.LeaderEpochs.Get().At(b.batch.LastOffset()))
		batches[i] = b.batch
		buffers[i] = b.buffer
	}
	w.Txns.ApplyRequest(batches)
	w.Bounds.ConfirmEnd(at.LogEnd) // before Publish, so that no reader gets a record past the end
	// Appended and ObserveMessages ignore this send if the log has been truncated since it was planned.
	w.Format.Appended(w.state.truncationCount, first, next, sent.Bytes)
	w.Publish(batches, buffers...)
	// The IDs of the first and last message let later polls tell whether this is still the same log.
	earliest, latest := r.Landmarks(at.First)
	w.Bounds.ObserveMessages(w.state.truncationCount, earliest, latest, false) // false: earliest need not be the log's first

	for i, b := range r.batches {
		w.acknowledge(b, &batches[i], logStart)
	}
	for _, b := range r.dependent { // left out of the send, with a verdict that had to wait for it
		verdict := b.verdict.shifted(r.startMark.Offset, first.Offset)
		b.setResult(verdict.result(logStart))
	}
	return nil
}

// acknowledge returns the offset of a published batch to its caller.
func (w *Writer) acknowledge(b *pendingBatch, published *record.Batch, logStart int64) {
	result := backend.Appended{BaseOffset: published.BaseOffset, LogStart: logStart, AppendTime: -1}
	if published.LogAppendTime() {
		result.AppendTime = published.MaxTimestamp
	}
	if b.imported != nil {
		b.imported.storedCount++ // the import (import.go) may go on with its next batch
	}
	w.Envelopes.add(w.Partition, w.Tasks, b.envelopeCount)
	b.buffer.Release() // the cache has taken its own reference, if it needs one
	b.setResult(result)
}

// shiftedMark returns a mark after n more messages of one record each.
func shiftedMark(m message.Mark, n message.Position) message.Mark {
	m.Position += n
	m.Offset += int64(n)
	return m
}

// Publish adds stored batches to the readers' cache, and wakes the waiting readers. The caller has set the batches'
// base offsets, and has moved the log end offset past them. The cache takes its own references to the buffers.
func (w *Writer) Publish(batches []record.Batch, buffers ...*batchcache.Buffer) {
	w.Cache.AddBatches(batches, buffers)
	wasSending := w.Bounds.EndSend() // EndSend wakes the readers itself if a send was in flight
	if !wasSending {
		w.Watchers.Wake()
	}
}
