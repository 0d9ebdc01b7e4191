package guard

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/internal/health/cause"
	"github.com/iggykafka/gateway/internal/requests/filtermem"
	"github.com/iggykafka/gateway/internal/requests/grace"
	"github.com/iggykafka/gateway/internal/util/fair"
	"github.com/iggykafka/gateway/internal/util/workmem"
)

// ErrBudget means that the process-wide memory budget stayed exhausted for the
// whole wait, or that one request needs more than all of it.
var ErrBudget = errors.New("memory budget exhausted")

// Budget limits the total memory of in-flight requests: large frames, decoded bodies
// and estimated response sizes. When it is exhausted, requests queue in arrival
// order, and uploads ([Lease.BeginUpload]) behind them. A part is set aside for requests that are
// read early, so that in-flight requests never wait for memory held by requests that wait for them.
// Elastic reservations ([Lease.ReserveElastic]) may use at most half of the rest, and so may record filters
// ([Lease.ForFilters]).
type Budget struct {
	total   int64
	wait    time.Duration
	onTime  int64                 // the size of the main budget: total minus the part for early requests
	sem     *fair.Semaphore       // the main budget
	early   *semaphore.Weighted   // the part for early requests
	elastic *elasticShare         // its memory is also charged to sem
	unread  *semaphore.Weighted   // the allowance of [Lease.Sending]; also charged to sem
	partial *semaphore.Weighted   // the allowance of uploads that will reserve more; also charged to sem
	filters *workmem.Pool[string] // also charged to sem, except for one request that exceeds it

	used           atomic.Int64
	arriving       atomic.Int64 // the part of used that uploads hold
	waiting        atomic.Int64 // reservations that are waiting for sem
	queued         atomic.Int64 // those of them in awaitInOrder, which excludes uploads
	waits, refused atomic.Uint64
	waited         atomic.Int64 // nanoseconds
}

// Stats describes a budget's usage.
type Stats struct {
	Total, Used int64         // bytes
	Waits       uint64        // reservations that had to wait
	Waited      time.Duration // their total wait time
	Refused     uint64        // reservations that failed
}

// Stats returns the current usage.
func (b *Budget) Stats() Stats {
	return Stats{
		Total: b.total, Used: b.used.Load(),
		Waits: b.waits.Load(), Waited: time.Duration(b.waited.Load()), Refused: b.refused.Load(),
	}
}

// RecordWait adds a wait to [Budget.Stats]. It is for callers that manage a share of the budget themselves, as the
// server does for producers.
func (b *Budget) RecordWait(waited time.Duration, refused bool) {
	b.waits.Add(1)
	b.waited.Add(int64(waited))
	if refused {
		b.refused.Add(1)
	}
}

// NewBudget returns a budget of total bytes, of which early bytes are set aside
// for early requests. wait limits how long a reservation waits.
func NewBudget(total, early int64, wait time.Duration) *Budget {
	onTime := total - early
	reserve := uploadReserve(onTime)
	sem := fair.NewSemaphore(onTime, reserve, onTime/16)
	return &Budget{
		total: total, wait: wait, onTime: onTime,
		sem: sem, early: semaphore.NewWeighted(early), elastic: newElasticShare(onTime / 2),
		unread: semaphore.NewWeighted(onTime / 8), partial: semaphore.NewWeighted(onTime/2 - reserve),
		filters: newFilterShare(sem, onTime),
	}
}

// Lease returns a lease for one request. It is not safe for concurrent use.
func (b *Budget) Lease() Lease { return Lease{budget: b} }

// LeaseAbove is like Lease, but the request may use as many bytes as free says before the budget is charged. A small
// request then never waits behind large ones.
func (b *Budget) LeaseAbove(free int64) Lease { return Lease{budget: b, free: free, left: free} }

// Lease is one request's share of a Budget. The zero Lease charges nothing.
type Lease struct {
	budget  *Budget
	free    int64 // uncharged allowance; left is its unused part
	left    int64
	held    int64 // charged to the main budget
	elastic int64 // the part of held that is charged to the elastic share
	unread  int64 // the part of held that is charged to the allowance for unread responses
	sending bool  // only the response is left
	// before is the preceding in-flight request, or nil if this one is not early.
	// early is what this one holds of the part set aside.
	before Before
	early  int64
	upload *upload // nil unless the request is an upload
	// filtered is what the request holds of the filters' share, or nil. It is not part of held.
	filtered *workmem.Claim[string]
}

// Before is the in-flight request that precedes an early one on its connection.
type Before interface {
	// Ended reports whether it has ended.
	Ended() bool
	// Wait waits for it to end. After an error, the next request must not run.
	Wait() error
}

// ReadEarly marks the lease's request as read while another is in flight. It then
// charges the part of the budget that is set aside. If that is exhausted, Reserve waits
// for before and charges the main budget.
func (l *Lease) ReadEarly(before Before) { l.before = before }

// OnTime marks the request as no longer early, and moves its memory to the main
// budget. It waits and fails as Reserve does.
func (l *Lease) OnTime(ctx context.Context) error {
	l.before = nil
	if l.early == 0 {
		return nil
	}
	if err := l.reserve(ctx, l.early); err != nil {
		return err
	}
	l.releaseEarly(l.early)
	return nil
}

func (l *Lease) releaseEarly(n int64) {
	l.budget.used.Add(-n)
	l.budget.early.Release(n)
	l.early -= n
}

// Reserve charges n more bytes to the lease. It fails with ErrBudget after the budget's wait time, or with the
// context's error when ctx ends. Earlier reservations stay held. A Produce request with acks=0, which is never
// retried, waits for an additional grace period, and keeps waiting after ctx has ended.
func (l *Lease) Reserve(ctx context.Context, n int64) error {
	if l.filtered.Held() > 0 {
		return l.ForFilters().Reserve(ctx, l.filtered.Key(), n)
	}
	b := l.budget
	if b != nil && n > 0 {
		gift := min(n, l.left)
		n, l.left = n-gift, l.left-gift
	}
	if b == nil || n <= 0 {
		return nil
	}
	if l.upload != nil {
		return l.reserveStep(ctx, n)
	}
	return l.charge(ctx, n)
}

// charge charges n bytes to the part that is set aside if it can, and otherwise to the main budget.
func (l *Lease) charge(ctx context.Context, n int64) error {
	b := l.budget
	if l.before != nil {
		if !l.before.Ended() && b.early.TryAcquire(n) {
			l.early += n
			b.used.Add(n)
			return nil
		}
		if err := l.before.Wait(); err != nil {
			return err
		}
		if err := l.OnTime(ctx); err != nil {
			return err
		}
	}
	return l.reserve(ctx, n)
}

// reserve charges n bytes to the main budget.
func (l *Lease) reserve(ctx context.Context, n int64) error {
	b := l.budget
	switch {
	case l.upload == nil && b.sem.TryAcquire(n), l.upload != nil && b.sem.TryAcquireSpare(n):
		l.hold(n)
		return nil
	case n > b.onTime-l.held: // it would not fit even if all other requests ended
		return b.refuseTooLarge(l.held + n)
	}
	b.waits.Add(1)
	began := time.Now()
	err := l.await(ctx, n)
	waited := time.Since(began)
	b.waited.Add(int64(waited))
	switch {
	case err == nil:
		l.hold(n)
		return nil
	// An ended context is the cause, except for an arrived request with a grace period, whose wait ignores ctx.
	case ctx.Err() != nil && (l.upload != nil || !grace.Granted(ctx)):
		return ctx.Err()
	}
	b.refused.Add(1)
	return fmt.Errorf("%w: could not reserve %d bytes within %v%s", ErrBudget, n, waited.Round(time.Millisecond), b.holders())
}

// refuseTooLarge counts and returns the error of a request that needs more bytes than the main budget has.
func (b *Budget) refuseTooLarge(bytes int64) error {
	b.refused.Add(1)
	return cause.ByClient(fmt.Errorf("%w: request needs %d bytes, limit %d: %w", ErrBudget, bytes, b.onTime, filtermem.ErrNeverFits))
}

// await waits for n bytes of the main budget.
func (l *Lease) await(ctx context.Context, n int64) error {
	b := l.budget
	b.waiting.Add(1)
	defer b.waiting.Add(-1)
	switch {
	case l.upload != nil:
		return l.upload.await(ctx, b.sem, n)
	case !grace.Granted(ctx):
		return b.awaitInOrder(ctx, n)
	}
	// A producer with acks=0 may disconnect right after its last request, which must still be stored.
	ctx = context.WithoutCancel(ctx)
	if b.awaitInOrder(ctx, n) == nil {
		return nil
	}
	// During its grace period, the request leaves the ordered queue. Otherwise all requests behind it would time out.
	// It still goes before the uploads and may use their reserve, because they may be waiting for the memory that it
	// holds.
	ctx, end := grace.WithTimeout(ctx, 0)
	defer end()
	return b.sem.AcquireFree(ctx, n)
}

// awaitInOrder waits with priority, for up to the budget's wait time.
func (b *Budget) awaitInOrder(ctx context.Context, n int64) error {
	b.queued.Add(1)
	defer b.queued.Add(-1)
	ctx, cancel := context.WithTimeout(ctx, b.wait)
	defer cancel()
	return b.sem.Acquire(ctx, n)
}

// holders returns the end of a refusal's message, which says what the memory is used for.
func (b *Budget) holders() string {
	return fmt.Sprintf("; of %d bytes in use, %d are for Produce requests that are still arriving, and %d for Fetch responses",
		b.used.Load(), b.arriving.Load(), b.elastic.used.Load())
}

// hold records n acquired bytes.
func (l *Lease) hold(n int64) {
	l.held += n
	l.budget.used.Add(n)
}

// Return frees n bytes that Reserve has charged, and that the request no longer uses.
func (l *Lease) Return(n int64) {
	n -= l.returnFiltered(n)
	if early := min(n, l.early); early > 0 {
		l.releaseEarly(early)
		n -= early
	}
	if held := min(n, l.held-l.elastic); held > 0 {
		l.hold(-held)
		l.budget.sem.Release(held)
		n -= held
	}
	l.left = min(l.left+n, l.free) // the rest was not charged
}

// Held returns the bytes charged to the lease.
func (l *Lease) Held() int64 { return l.held + l.early + l.filtered.Held() }

// Sending frees all of the lease's memory except what the encoded response needs, which occupies n bytes. After it,
// the lease may reserve nothing more.
//
// A response stays in memory until its client has read it, which can take long. So all unread responses that are not
// elastic share an allowance of an eighth of the main budget. Sending reports whether this response fits into the
// allowance. If not, the caller must abandon the response once [Lease.Contended] is true.
func (l *Lease) Sending(n int64) (fits bool) {
	l.sending = true
	if spare := l.early - max(0, n-l.free); l.early > 0 && spare > 0 {
		l.releaseEarly(spare)
	}
	fits = l.leaveFilterShare(max(0, n-l.free))
	fixed := l.held - l.elastic // elastic memory has its own limit, and stays held
	if fixed == 0 {
		return fits
	}
	b := l.budget
	keep := min(fixed, max(0, n-l.free-l.elastic))
	l.hold(keep - fixed)
	b.sem.Release(fixed - keep)
	if keep > 0 && !b.unread.TryAcquire(keep) {
		return false
	}
	l.unread = keep
	return fits
}

// Contended reports whether the lease holds memory while other requests are waiting for the budget. Elastic memory
// and a response that fits its allowance do not count. Waiting uploads count only once the lease's response is being
// sent, so that one upload is not disconnected for another.
func (l *Lease) Contended() bool {
	if l.filtered.Held() > 0 && l.budget.filters.Contended() {
		return true
	}
	if l.held <= l.elastic+l.unread {
		return false
	}
	return l.budget.queued.Load() > 0 || l.sending && l.budget.waiting.Load() > 0
}

// Release frees all of the lease's memory. The lease can be reused.
func (l *Lease) Release() {
	l.EndUpload()
	l.releaseElastic()
	l.returnFiltered(l.filtered.Held())
	l.filtered = nil
	if l.unread > 0 {
		l.budget.unread.Release(l.unread)
		l.unread = 0
	}
	if l.held > 0 {
		l.budget.used.Add(-l.held)
		l.budget.sem.Release(l.held)
		l.held = 0
	}
	if l.early > 0 {
		l.releaseEarly(l.early)
	}
	l.before = nil
	l.sending = false
	l.left = l.free
}
