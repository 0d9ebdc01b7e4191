package guard

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

// elasticShare limits the memory of responses that may be smaller than the client asked
// for, such as Fetch responses. The client decides how long such a response stays in
// memory, so together they get only a share of the budget. They queue for that share, not
// for the budget, so other requests never wait behind them.
type elasticShare struct {
	size int64
	sem  *semaphore.Weighted
	used atomic.Int64
	mu   sync.Mutex // makes sizing a grant and taking it one step
}

// scarceFraction is the fraction of the free share that one response gets once half of
// the share is in use. Grants then shrink geometrically, which leaves memory for other
// consumers even if dozens of responses are never read.
const scarceFraction = 32

func newElasticShare(size int64) *elasticShare {
	return &elasticShare{size: size, sem: semaphore.NewWeighted(size)}
}

// take takes between least and most bytes of the share without waiting, or returns 0.
//
// While less than half of the share is in use, a response may take the rest of that half. Beyond that, it gets
// 1/scarceFraction of what is free. With a share of 224 MiB, that is up to 100 MiB if 12 MiB are in use, and 2 MiB if
// 160 MiB are.
func (s *elasticShare) take(least, most int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	free := s.size - s.used.Load()
	n := min(max(free-s.size/2, free/scarceFraction, least), most)
	if !s.sem.TryAcquire(n) {
		return 0
	}
	s.used.Add(n)
	return n
}

func (s *elasticShare) release(n int64) {
	s.used.Add(-n)
	s.sem.Release(n)
}

// ReserveElastic charges between least and most bytes to the elastic share of the budget,
// and returns how many. It never waits: it returns 0 if least bytes are not available.
func (l *Lease) ReserveElastic(least, most int64) int64 {
	b := l.budget
	if b == nil {
		return most
	}
	uncharged := min(most, l.left)
	var n int64
	if most > uncharged {
		n = b.elastic.take(least-uncharged, most-uncharged)
	}
	if n > 0 && !b.sem.TryAcquire(n) {
		b.elastic.release(n)
		n = 0
	}
	if uncharged+n < least {
		return 0
	}
	l.left -= uncharged
	l.elastic += n
	l.hold(n)
	return uncharged + n
}

// AwaitElastic releases the lease's elastic memory and waits for n bytes in its place.
// Waiting leases hold none, so they cannot deadlock. It returns false if the share stays
// exhausted for the budget's wait time. Its errors are those of [Lease.Reserve].
func (l *Lease) AwaitElastic(ctx context.Context, n int64) (bool, error) {
	b := l.budget
	if b == nil {
		return true, nil
	}
	l.releaseElastic()
	if l.ReserveElastic(n, n) == n {
		return true, nil
	}
	// A response that is larger than the share takes all of it.
	share := min(n, b.elastic.size)
	if b.elastic.take(share, share) == 0 {
		if !b.awaitShare(ctx, share) {
			return false, ctx.Err()
		}
		b.elastic.used.Add(share)
	}
	if err := l.reserve(ctx, n); err != nil {
		b.elastic.release(share)
		return false, err
	}
	l.elastic = n
	return true, nil
}

// awaitShare waits for n bytes of the elastic share for up to the budget's wait time, and records the wait.
func (b *Budget) awaitShare(ctx context.Context, n int64) bool {
	b.waits.Add(1)
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, b.wait)
	defer cancel()
	err := b.elastic.sem.Acquire(ctx, n)
	b.waited.Add(int64(time.Since(began)))
	return err == nil
}

func (l *Lease) releaseElastic() {
	if l.elastic == 0 {
		return
	}
	b := l.budget
	b.used.Add(-l.elastic)
	b.sem.Release(l.elastic)
	b.elastic.release(min(l.elastic, b.elastic.size))
	l.held -= l.elastic
	l.elastic = 0
}
