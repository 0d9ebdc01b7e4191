// Package watch wakes the callers that wait for partitions to change. A backend builds its Logs.Watch from it.
//
// This package is for authors of a backend.
package watch

import (
	"slices"
	"sync"
)

// Watcher is a channel that receives a value when it is woken. It buffers one value, so several wake-ups before the
// next receive count as one.
type Watcher chan struct{}

// New returns a watcher that is on no list.
func New() Watcher { return make(Watcher, 1) }

// Wake wakes the watcher. It does not wait.
func (w Watcher) Wake() {
	select {
	case w <- struct{}{}:
	default:
	}
}

// List has the watchers of one partition. The zero value is empty. It is safe for concurrent use.
type List struct {
	mu  sync.Mutex
	all []entry
}

type entry struct {
	watcher Watcher
	onWake  func() // may be nil
}

// Add puts a watcher on the list. A watcher that is added twice must be removed twice.
func (l *List) Add(w Watcher) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, entry{watcher: w})
}

// OnWake makes Wake also call f, for as long as the watcher is on the list. It returns false if the watcher is not on
// the list. f runs with the list locked.
func (l *List) OnWake(w <-chan struct{}, f func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := l.index(w)
	if i >= 0 {
		l.all[i].onWake = f
	}
	return i >= 0
}

func (l *List) index(w <-chan struct{}) int {
	return slices.IndexFunc(l.all, func(e entry) bool { return (chan struct{})(e.watcher) == w })
}

// Remove takes a watcher off the list, if it is there.
func (l *List) Remove(w Watcher) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := l.index(w)
	if i < 0 {
		return
	}
	last := len(l.all) - 1
	l.all[i], l.all[last] = l.all[last], entry{}
	l.all = l.all[:last]
}

// Len returns the number of watchers.
func (l *List) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.all)
}

// Wake wakes all watchers.
func (l *List) Wake() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.all {
		e.watcher.Wake()
		if e.onWake != nil {
			e.onWake()
		}
	}
}
