package share

import (
	"container/list"
	"context"
	"time"

	"github.com/iggykafka/gateway/core/backend"
)

// waiter lets one fetch sleep until any of its partitions may have records for it. The fetch alternates between
// attempts to acquire records, and sleeps.
//
// Each partition has a queue of sleeping fetches, and numbers its changes. A change wakes only the fetch that
// has slept longest. That fetch may leave records for others, so it wakes the next one before it sleeps again
// or ends. waitqueue.go has the details.
type waiter struct {
	wake   chan struct{} // the queues signal it
	queues []queuePosition
	// grown is the fetch's own watch on the logs for which the backend has no callbacks. An append to
	// such a log wakes all its fetches.
	grown <-chan struct{}
	stops []func() // end the watches
}

// queuePosition is the fetch's place in the queue of one partition.
type queuePosition struct {
	queue *waitQueue
	seen  uint64        // the latest change before the fetch's latest attempt
	entry *list.Element // valid during a sleep
}

// newWaiter watches the partitions that are not nil. The caller makes an attempt before each sleep, and
// calls leave in the end.
func newWaiter(log partitionLog, partitions []*partition) *waiter {
	w := &waiter{wake: make(chan struct{}, 1)}
	var withoutCallback []backend.Partition
	for _, p := range partitions {
		if p == nil {
			continue
		}
		queue := &p.waiters
		if stop, ok := log.onChange(p.Partition, queue.notify); ok {
			// The fetches of a partition share one callback. The queue keeps the newest, and stops it when the last fetch
			// has called releaseWatch.
			queue.shareWatch(stop)
			w.stops = append(w.stops, queue.releaseWatch)
		} else {
			withoutCallback = append(withoutCallback, p.Partition)
		}
		w.queues = append(w.queues, queuePosition{queue: queue, seen: queue.latestChange()})
	}
	if len(withoutCallback) > 0 {
		grown, stop := log.Watch(withoutCallback)
		w.grown = grown
		w.stops = append(w.stops, stop)
	}
	return w
}

// sleep waits for a wake-up, the timeout or the end of ctx. It first passes the wake-up on in each partition,
// because the latest attempt may have left records that another fetch can take.
func (w *waiter) sleep(ctx context.Context, timeout time.Duration) {
	for i := range w.queues {
		at := &w.queues[i]
		at.queue.wakeNext()
		at.entry = at.queue.add(w.wake, at.seen) // signals w.wake at once if the attempt has missed a change
	}
	select {
	case <-w.wake:
	case <-w.grown:
	case <-time.After(timeout):
	case <-ctx.Done():
	}
	for i := range w.queues {
		at := &w.queues[i]
		at.queue.remove(at.entry)
		at.seen = at.queue.latestChange()
	}
}

// leave passes the wake-up on, as sleep does, and stops the fetch's watches.
func (w *waiter) leave() {
	for _, at := range w.queues {
		at.queue.wakeNext()
	}
	for _, stop := range w.stops {
		stop()
	}
}
