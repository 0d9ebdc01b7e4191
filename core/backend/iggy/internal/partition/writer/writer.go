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
	"github.com/iggykafka/gateway/core/backend/producerstate"
	"github.com/iggykafka/gateway/core/backend/watch"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// endRefreshAge is the age at which a send refreshes the log end offset first. If native
	// clients write too, the batch is searched for from that offset.
	endRefreshAge = time.Second
	// MaxDisplacements is how often the sends of a batch may be displaced before its producer gets an
	// error. Each leaves a copy in Iggy that does not count.
	MaxDisplacements = 4
	// After promptResends, a writer pauses before each further one. Each may store a fence, so a server
	// that fails every send would otherwise get a flood of writes to the journal.
	promptResends = 10
	resendPause   = 250 * time.Millisecond
)

// Shared is what the writers of all partitions have in common.
type Shared struct {
	part.Config
	Now        func() time.Time
	buffers    batchcache.Pool
	queued     *semaphore.Weighted // bytes in all queues
	converting *semaphore.Weighted // batches whose messages are not counted in queued yet
	rebuilding *semaphore.Weighted // logs that are read to recover producer state
}

// NewShared returns the shared state of writers.
func NewShared(cfg part.Config, now func() time.Time) *Shared {
	return &Shared{
		Config: cfg, Now: now, queued: semaphore.NewWeighted(MaxQueuedBytes),
		converting: semaphore.NewWeighted(int64(runtime.GOMAXPROCS(0))), rebuilding: semaphore.NewWeighted(MaxRebuilds),
	}
}

// Bounds is what a Writer needs of a bounds.Tracker.
type Bounds interface {
	Snapshot() bounds.Snapshot
	Stored() bounds.Extent
	Visible() backend.Bounds
	TruncationCount() int
	EndWithin(ctx context.Context, age time.Duration) bool
	BeginSend(base int64)
	ObserveDurable(message.Position)
	ConfirmEnd(message.Position)
	ObserveMessages(truncations int, first, last logend.Landmark, fromStart bool)
	EndSend() (wasSending bool)
}

// Deps are the dependencies of a Writer.
type Deps struct {
	recovery.Deps
	*Shared
	Bounds      Bounds
	History     *bounds.History
	Skew        *bounds.Skew
	Sizes       *bounds.Sizes
	Watchers    *watch.List
	Format      format.Format
	Bases       *base.Store
	Caps        driver.Capabilities
	Txns        *txn.Index
	Envelopes   *Envelopes
	Tasks       *tasks.Group
	ProducerIDs ProducerIDs
}

// ProducerIDs is what a Writer needs of a *metastore.ProducerIDs.
type ProducerIDs interface {
	Unused() bool
	Issued(id int64) bool
}

// SharedProducerIDs are those of a gateway whose producers may have written through another one.
type SharedProducerIDs struct{}

func (SharedProducerIDs) Unused() bool      { return false }
func (SharedProducerIDs) Issued(int64) bool { return false }

// Writer sends a partition's queued batches. Its goroutine runs while there is work.
//
// Invariant: at most one send is in flight, and the next is planned only when the outcome of
// that one is known. Batches therefore reach the log in the order of the queue.
type Writer struct {
	Deps
	// Appends has the positions and times of the writer's sends.
	Appends clock.Appends
	// SendFailed is true if the latest send has failed, other than in a poll, which the next attempt repeats before it sends.
	SendFailed atomic.Bool
	// Resends counts the sends since the last success that the log has shown not to be stored.
	Resends atomic.Int64

	queue  *queue
	state  *appendState
	sender *recovery.Sender
}

// New returns a writer with an empty queue.
func New(d Deps) *Writer {
	w := &Writer{Deps: d, state: &appendState{
		Shared: d.Shared, bounds: d.Bounds, history: d.History, skew: d.Skew, txns: d.Txns, scanner: d.Scanner, format: d.Format,
		bases: d.Bases, issued: d.ProducerIDs, inherited: d.ProducerIDs.Unused(),
	}}
	w.queue = newQueue(d.SendBytes, d.queued, func() bool { return d.Tasks.Go(w.run) })
	w.sender = recovery.NewSender(d.Deps, d.Caps, w.queue, w.state)
	w.state.checkLast, w.state.admitImported = w.sender.CheckLastMessage, w.admitImported
	w.state.forgetProducers()
	return w
}

// Close fails the queued batches and all later ones.
func (w *Writer) Close(cause error) { w.queue.close(cause) }

// run works through the queue.
func (w *Writer) run(ctx context.Context) {
	ctx = driver.WithCause(ctx, driver.CauseWrite)
	for {
		batches, queries := w.queue.take()
		if batches == nil && queries == nil {
			return
		}
		w.answer(ctx, queries)
		began, bulk := time.Now(), len(batches) > 1 && slices.ContainsFunc(batches, (*pending).bulk)
		// Each element is attempted as one request.
		for todo, resends := [][]*pending{batches}, 0; len(todo) > 0; {
			locked := w.Gate.Attempt.Lock(ctx) == nil
			retry := w.attempt(ctx, todo[0])
			if locked {
				w.Gate.Attempt.Unlock()
			}
			if len(retry) > 0 && w.SendFailed.Load() {
				if resends++; resends > promptResends {
					_ = backoff.Sleep(ctx, resendPause) // after a shutdown, the next attempt fails the batches
				}
			}
			todo = append(retry, todo[1:]...)
		}
		for _, b := range batches {
			w.queue.release(b)
		}
		w.sender.FinishFence(ctx)
		w.queue.gather(len(batches), bulk, time.Since(began))
	}
}

// attempt tries to store batches with one request. It returns the groups to attempt next.
// All other batches have their result.
func (w *Writer) attempt(ctx context.Context, batches []*pending) (retry [][]*pending) {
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
	case w.sender.MustVerify() && len(batches) > 1:
		return [][]*pending{batches[:1], batches[1:]}
	}
	r := w.state.plan(batches)
	if len(r.batches) == 0 {
		return nil
	}
	defer w.Txns.EndRequest()
	if err := w.beforeSend(ctx, r); err != nil {
		failAll(batches, part.NotSent(err))
		return nil
	}
	w.Bounds.BeginSend(r.first.Offset)
	defer w.Bounds.EndSend()
	at, err := w.sender.Store(ctx, &r.Request)
	_, unread := errors.AsType[stored.RejectedPoll](err)
	if w.SendFailed.Store(err != nil && !unread); err == nil {
		w.Resends.Store(0)
	} else if errors.Is(err, recovery.ErrResend) {
		w.Resends.Add(1)
	}
	switch {
	case errors.Is(err, recovery.ErrResend):
		return [][]*pending{r.unresolved()}
	case errors.Is(err, recovery.ErrDisplaced) && r.batches[0].displaced < MaxDisplacements-1:
		r.batches[0].displaced++
		return [][]*pending{r.unresolved()}
	case errors.Is(err, recovery.ErrResendEach):
		return slices.Collect(slices.Chunk(r.unresolved(), 1))
	case err == nil:
		err = w.complete(ctx, r, at)
	}
	if err != nil {
		failAll(r.unresolved(), err)
	}
	return nil
}

// prepare makes sure that the partition exists, that its end is known, and that the
// producer state suffices to judge the batches.
//
// A native client may have recreated the topic since the catalog's last refresh, which is
// at most a second ago while there is work. The records then go to the new topic and stay
// there. The end of its log reveals that, and the result is backend.ErrOutcomeUnknown or
// backend.ErrStorage.
func (w *Writer) prepare(ctx context.Context, batches []*pending) error {
	switch refusal := w.Partition.NotServed(); {
	case refusal != nil:
		return refusal
	case ctx.Err() != nil:
		return backend.ErrUnavailable
	case w.sender.Misindexed() != nil && len(batches) > 0:
		return w.sender.Misindexed()
	}
	if err := w.sender.Prepare(ctx); err != nil {
		return err
	}
	truncations := w.Bounds.TruncationCount()
	end, err := w.currentEnd(ctx)
	if err != nil {
		return part.NotSent(err)
	}
	w.state.sync(end, truncations)
	if err := w.Txns.CatchUp(ctx, w.Scanner, w.Format); err != nil {
		return part.NotSent(err)
	}
	if slices.ContainsFunc(batches, func(b *pending) bool { return b.batch.ProducerID >= 0 }) {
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
func (w *Writer) discardPartial(ctx context.Context, batches []*pending) (discarded bool, err error) {
	for _, b := range batches {
		if messages, base := w.state.storedPart(b); len(messages) > 0 {
			done, err := w.sender.DiscardPartial(ctx, base, messages)
			if err != nil {
				return false, err
			}
			discarded = discarded || done
		}
	}
	if discarded {
		w.state.Reset()
	}
	return discarded, nil
}

// currentEnd returns an end of the log that is recent enough for a send.
func (w *Writer) currentEnd(ctx context.Context) (_ message.Mark, err error) {
	switch s := w.Bounds.Snapshot(); {
	case !s.Known(), !w.state.synced && (w.state.used || s.End > 0), // a log that has always been empty has nothing to lose
		!w.SoleWriter && s.End == 1: // a poll for the end does not show the loss of the only message
		_, err = w.Stored.Probe(ctx)
	case !w.SoleWriter && !w.Bounds.EndWithin(ctx, endRefreshAge):
		_, err = w.Stored.RefreshEnd(ctx)
	}
	if err == nil {
		err = w.Format.Refresh(ctx)
	}
	return w.Bounds.Snapshot().Tail, err
}

// beforeSend stores what readers must know about the records, and confirms the lease.
func (w *Writer) beforeSend(ctx context.Context, r *request) error {
	if err := w.Txns.BeginRequest(ctx, r.first.Offset, slices.ContainsFunc(r.batches, (*pending).transactional)); err != nil {
		return err
	}
	if err := w.History.Save(ctx, w.Bounds.Visible().Start); err != nil {
		return err
	}
	appendTime, skew := w.Now().UnixMilli()-w.Clock.BehindMs(), int64(0)
	for _, b := range r.batches {
		skew = max(skew, b.batch.MaxTimestamp-appendTime)
	}
	if err := w.Skew.Raise(ctx, skew); err != nil {
		return err
	}
	// Iggy accepts records from anyone. After a pause of this process, the producers may
	// have sent these batches to the gateway that took over.
	return w.Partition.Meta.Current(ctx)
}

// complete publishes and acknowledges a request whose messages are stored.
func (w *Writer) complete(ctx context.Context, r *request, at recovery.Placement) error {
	if err := w.sender.FenceFirstRecords(ctx, at.End); err != nil {
		w.state.Reset()
		return err
	}
	// Only an unconditional request can be elsewhere than planned, and its offsets move with it.
	shift := at.Base - r.Base
	first, next := moved(r.first, shift), moved(r.next, shift)
	r.draft.Commit(first.Offset)
	w.state.foreign = at.End > next.Position
	w.state.advance(moved(next, at.End-next.Position))
	w.Bounds.ObserveDurable(at.End)
	w.Appends.Add(int64(at.Base), w.Now().UnixMilli())
	start := int64(-1)
	if w.Stored.StoredStart(ctx) >= 0 {
		start = w.Bounds.Visible().Start
	}
	sent := bounds.Span{First: first.Position, Next: next.Position}
	for _, run := range r.Runs {
		sent.Bytes += int64(len(run.Bytes))
	}
	w.Sizes.Profile.Add(sent, w.Bounds.Stored().Start)
	batches, buffers := make([]record.Batch, len(r.batches)), make([]*batchcache.Buffer, len(r.batches))
	for i, b := range r.batches {
		b.batch.SetBaseOffset(b.batch.BaseOffset + int64(shift))
		b.batch.SetLeaderEpoch(w.History.Get().At(b.batch.LastOffset()))
		batches[i], buffers[i] = b.batch, b.buffer
	}
	w.Txns.ApplyRequest(batches)
	w.Bounds.ConfirmEnd(at.End) // first, so that no reader gets a record past the end
	w.Format.Appended(w.state.truncations, first, next, sent.Bytes)
	w.Publish(batches, buffers...)
	earliest, latest := r.Landmarks(at.Base)
	w.Bounds.ObserveMessages(w.state.truncations, earliest, latest, false)
	for i, b := range r.batches {
		result := backend.Appended{BaseOffset: batches[i].BaseOffset, LogStart: start, AppendTime: -1}
		if batches[i].LogAppendTime() {
			result.AppendTime = batches[i].MaxTimestamp
		}
		if b.imported != nil {
			b.imported.stored++
		}
		w.Envelopes.add(w.Partition, w.Tasks, b.envelopes)
		b.buffer.Release() // only readers use it from now on
		b.resolve(result)
	}
	for _, b := range r.dependent {
		b.resolve(b.verdict.shifted(r.first.Offset, first.Offset).result(start))
	}
	return nil
}

// moved returns a mark after n more messages of one record each.
func moved(m message.Mark, n message.Position) message.Mark {
	m.Position, m.Offset = m.Position+n, m.Offset+int64(n)
	return m
}

// Publish makes stored batches available to readers. Their base offsets are set, and the log end
// offset covers them. The cache takes its own references to the buffers.
func (w *Writer) Publish(batches []record.Batch, buffers ...*batchcache.Buffer) {
	w.Cache.AddBatches(batches, buffers)
	if !w.Bounds.EndSend() {
		w.Watchers.Wake()
	}
}

// DescribeProducers implements backend.Logs. It waits for the send in flight, and
// reads the part of the log's tail that no batch has needed yet.
func (w *Writer) DescribeProducers(ctx context.Context) ([]backend.ProducerState, error) {
	return w.ask(ctx, func(ctx context.Context) ([]backend.ProducerState, error) {
		if err := w.state.recoverProducers(ctx, func() bool { return true }); err != nil {
			return nil, err
		}
		return w.state.table.Describe(w.Now().UnixMilli(), w.ProducerExpiration.Milliseconds()), nil
	})
}

// AllProducers returns copies of the producers that DescribeProducers describes.
func (w *Writer) AllProducers(ctx context.Context) ([]*producerstate.Producer, error) {
	var all []*producerstate.Producer
	_, err := w.ask(ctx, func(ctx context.Context) ([]backend.ProducerState, error) {
		err := w.state.recoverProducers(ctx, func() bool { return true })
		for _, described := range w.state.table.Describe(w.Now().UnixMilli(), w.ProducerExpiration.Milliseconds()) {
			all = append(all, new(*w.state.table.Get(described.ID)))
		}
		return nil, err
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// ask has the writer's goroutine call answer when the outcome of every earlier send is known.
func (w *Writer) ask(ctx context.Context, answer func(context.Context) ([]backend.ProducerState, error)) ([]backend.ProducerState, error) {
	asked := &query{answer: answer, result: make(chan queryResult, 1)}
	if err := w.queue.pushQuery(asked); err != nil {
		return nil, err
	}
	select {
	case result := <-asked.result:
		return result.producers, result.err
	case <-ctx.Done():
		w.queue.withdrawQuery(asked)
		return nil, ctx.Err()
	}
}

// answer answers queries.
func (w *Writer) answer(ctx context.Context, queries []*query) {
	if len(queries) == 0 {
		return
	}
	err := w.prepare(ctx, nil)
	for _, asked := range queries {
		result := queryResult{err: err}
		if err == nil {
			result.producers, result.err = asked.answer(ctx)
		}
		asked.result <- result
	}
}
