package fair

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
)

// Semaphore is a weighted semaphore with three priorities. Unlike a Gate, it never exceeds its size.
//
// Acquire has the highest priority, and serves its callers in the order of their arrival. AcquireFree gets bytes only
// while no caller of Acquire waits. AcquireSpare comes last, and also leaves a reserve free. The callers of each of
// these two are served in the fair order that the package comment describes.
type Semaphore struct {
	sem     *semaphore.Weighted // its TryAcquire fails while it has waiters
	reserve int64

	mu    sync.Mutex
	free  queue // the callers of AcquireFree
	spare queue // the callers of AcquireSpare
}

// NewSemaphore returns a semaphore of size bytes. allowance is that of [Options].
func NewSemaphore(size, reserve, allowance int64) *Semaphore {
	return &Semaphore{
		sem: semaphore.NewWeighted(size), reserve: reserve,
		free: queue{allowance: allowance}, spare: queue{allowance: allowance},
	}
}

// TryAcquire takes n bytes, unless Acquire would wait.
func (s *Semaphore) TryAcquire(n int64) bool { return s.sem.TryAcquire(n) }

// Acquire waits for n bytes. After an error, the caller holds nothing.
func (s *Semaphore) Acquire(ctx context.Context, n int64) error {
	err := s.sem.Acquire(ctx, n)
	if err != nil {
		s.serve() // this caller may have been the only waiter of Acquire, which held the lower priorities back
	}
	return err
}

// TryAcquireSpare takes n bytes, unless AcquireSpare would wait.
func (s *Semaphore) TryAcquireSpare(n int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.spare.serveAtOnce(n, s.takeSpare)
}

// TryAcquireLeaving is TryAcquire, but also fails unless reserve bytes stay free.
func (s *Semaphore) TryAcquireLeaving(n, reserve int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.takeLeaving(n, reserve)
}

// Place returns the place of a new request whose parts have size bytes together.
func (s *Semaphore) Place(size int64) *Place {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.spare.place(size)
}

// AcquireSpare is Acquire with the lowest priority.
func (s *Semaphore) AcquireSpare(ctx context.Context, place *Place, n int64) error {
	return s.await(ctx, &s.spare, place, n)
}

// AcquireFree is Acquire with the middle priority. It may take the reserve, and holds back no caller of the other two.
func (s *Semaphore) AcquireFree(ctx context.Context, n int64) error {
	s.mu.Lock()
	place := s.free.place(n)
	s.mu.Unlock()
	return s.await(ctx, &s.free, place, n)
}

func (s *Semaphore) await(ctx context.Context, q *queue, place *Place, n int64) error {
	w := s.enqueue(q, place, n)
	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if q.remove(w) {
		s.serveLocked()
		return ctx.Err()
	}
	return nil
}

// Release gives n bytes back.
func (s *Semaphore) Release(n int64) {
	s.sem.Release(n)
	s.serve()
}

func (s *Semaphore) enqueue(q *queue, place *Place, n int64) *waiter {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := q.add(place, n)
	s.serveLocked()
	return w
}

func (s *Semaphore) serve() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serveLocked()
}

func (s *Semaphore) serveLocked() {
	s.free.serve(s.sem.TryAcquire)
	s.spare.serve(s.takeSpare)
}

func (s *Semaphore) takeSpare(n int64) bool { return s.takeLeaving(n, s.reserve) }

func (s *Semaphore) takeLeaving(n, reserve int64) bool {
	if !s.sem.TryAcquire(n + reserve) {
		return false
	}
	s.sem.Release(reserve)
	return true
}
