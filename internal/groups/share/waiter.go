package share

import (
	"container/list"
	"context"
	"time"

	"github.com/iggykafka/gateway/core/backend"
)

// waiter lets one fetch sleep until any of its partitions may have records for it. The comment in
// waitqueue.go explains who wakes whom.
type waiter struct {
	wake   chan struct{}
	queues []queuePosition
	// grown is the fetch's own watch on the logs for which the backend has no callbacks. An append to
	// such a log wakes all its fetches.
	grown <-chan struct{}
	stops []func()
}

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

// sleep offers other fetches what the latest attempt has left, and waits for a wake-up, the timeout or
// the end of ctx.
func (w *waiter) sleep(ctx context.Context, timeout time.Duration) {
	for i := range w.queues {
		at := &w.queues[i]
		at.queue.wakeNext()
		at.entry = at.queue.add(w.wake, at.seen)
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

// leave offers other fetches what this one has left, and stops its watches.
func (w *waiter) leave() {
	for _, at := range w.queues {
		at.queue.wakeNext()
	}
	for _, stop := range w.stops {
		stop()
	}
}
