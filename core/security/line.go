package security

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Line is a counting semaphore in which the caller that releases a slot chooses the waiter that
// gets it. T is the information about each waiter on which that choice is based. A Line is safe for
// concurrent use.
type Line[T any] struct {
	mu      sync.Mutex
	places  int          // number of free slots
	waiting []Waiting[T] // in order of arrival
}

// Waiting describes a caller that is blocked in [Line.Take].
type Waiting[T any] struct {
	Who   T             // the value passed to Take
	Since time.Time     // when the wait began
	turn  chan struct{} // closed when the waiter is given a slot
}

// NewLine returns a Line with the given number of slots.
func NewLine[T any](places int) *Line[T] { return &Line[T]{places: places} }

// Take acquires a slot, waiting if none is free. It returns ctx.Err() if ctx is done first. If it
// returns nil, the caller must call Give.
func (l *Line[T]) Take(ctx context.Context, who T) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	l.mu.Lock()
	if l.places > 0 {
		l.places--
		l.mu.Unlock()
		return nil
	}
	turn := make(chan struct{})
	l.waiting = append(l.waiting, Waiting[T]{who, time.Now(), turn})
	l.mu.Unlock()
	select {
	case <-turn:
		return nil
	case <-ctx.Done():
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	at := slices.IndexFunc(l.waiting, func(w Waiting[T]) bool { return w.turn == turn })
	if at < 0 {
		return nil // Give handed this waiter a slot just as ctx ended
	}
	l.waiting = slices.Delete(l.waiting, at, at+1)
	return ctx.Err()
}

// Give releases a slot. If there are waiters, it passes them to next in order of arrival, and hands
// the slot to the one whose index next returns. next runs with the lock held, so it must not call
// methods of l.
func (l *Line[T]) Give(next func([]Waiting[T]) int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) == 0 {
		l.places++
		return
	}
	at := next(l.waiting)
	close(l.waiting[at].turn)
	l.waiting = slices.Delete(l.waiting, at, at+1)
}
