package share

import (
	"container/list"
	"sync"
)

// Waking one member at a time
//
// A record goes to one member, so a change of a partition wakes only the fetch that has slept
// longest. That fetch may not take all there is: its response may be full, it may need more bytes,
// the record may be withheld from it, or its client may have gone. So a fetch passes the wake-up on
// after each attempt, and when it ends. The chain stops once a read has left nothing for any member,
// or when every sleeping fetch has seen the change.
//
// A fetch is in the queue only while it sleeps, so one that is busy with a slow read takes no
// wake-up from the others. It could then miss a change that comes between its read and its sleep.
// The changes are therefore numbered. A fetch notes the number before each attempt, and does not
// sleep if a later change may have records.

// waitQueue holds the fetches that wait for one share partition. The zero value is empty. Its methods
// never block or call the backend with mu held, so the backend may call notify with its own locks held.
type waitQueue struct {
	mu sync.Mutex
	// latest is the number of the latest change, and drained that of the latest one after which
	// nothing was left to acquire.
	latest, drained uint64
	sleepers        list.List // of sleeper, the oldest first

	// The fetches share one watch on the log.
	watchers  int
	stopWatch func()
}

type sleeper struct {
	wake chan<- struct{}
	seen uint64 // the latest change when it fell asleep
}

// notify counts a change, and wakes one fetch.
func (q *waitQueue) notify() {
	q.mu.Lock()
	q.latest++
	q.mu.Unlock()
	q.wakeNext()
}

// wakeNext wakes a fetch that has not seen the latest change, unless nothing is left of that.
func (q *waitQueue) wakeNext() {
	q.mu.Lock()
	defer q.mu.Unlock()
	first := q.sleepers.Front()
	if first == nil || q.drained == q.latest {
		return
	}
	if s := first.Value.(sleeper); s.seen < q.latest {
		q.sleepers.Remove(first)
		signal(s.wake)
	}
}

func (q *waitQueue) latestChange() uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.latest
}

// markDrained records that a read which began after a change has left nothing for any member.
func (q *waitQueue) markDrained(change uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.drained = max(q.drained, change)
}

// add queues a fetch that has seen a change. It signals the fetch at once if that has missed a later one.
func (q *waitQueue) add(wake chan<- struct{}, seen uint64) *list.Element {
	q.mu.Lock()
	defer q.mu.Unlock()
	if max(seen, q.drained) < q.latest {
		signal(wake)
	}
	return q.sleepers.PushBack(sleeper{wake, q.latest})
}

// remove undoes add, unless wakeNext has done that.
func (q *waitQueue) remove(entry *list.Element) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.sleepers.Remove(entry)
}

// shareWatch takes over a watch that calls notify, until each call has been followed by releaseWatch.
// The newest watch replaces the previous one, which is silent if the backend has reopened the log.
func (q *waitQueue) shareWatch(stop func()) {
	q.mu.Lock()
	stopPrevious := q.stopWatch
	q.stopWatch = stop
	q.watchers++
	q.mu.Unlock()
	if stopPrevious != nil {
		stopPrevious()
	}
}

func (q *waitQueue) releaseWatch() {
	var stop func()
	q.mu.Lock()
	q.watchers--
	if q.watchers == 0 {
		stop, q.stopWatch = q.stopWatch, nil
	}
	q.mu.Unlock()
	if stop != nil {
		stop()
	}
}
