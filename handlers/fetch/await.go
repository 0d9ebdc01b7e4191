package fetch

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/common/fanout"
)

// This file implements the long poll of Fetch. The request counts the bytes that are available in
// its partitions, without reading them, and sleeps until there are enough. Each requested partition
// is an "entry"; an entry is "live" if it has no error and is to be read.

// minPollInterval is the minimum interval between polls for a request that needs more than one
// append to reach min bytes. Without it, every small append would make the request check all
// its partitions.
const minPollInterval = 5 * time.Millisecond

// await blocks until the response is due: min bytes are available, no partition is readable, a
// partition has failed, the wait has expired, or the gateway shuts down. It reads no records.
// It returns an error only if ctx ends, as when the client disconnects.
func (w *fetchState) await(ctx context.Context, wait time.Duration) error {
	if w.poll(ctx) || wait <= 0 {
		return ctx.Err()
	}
	parked, stop := w.call.Park(ctx)
	defer stop()
	grown, pending, unwatch := w.watchGrowth()
	defer unwatch()
	timer := time.NewTimer(wait)
	defer timer.Stop()
	// Check again first: an append before the watch began sends no signal.
	for !w.poll(ctx) {
		select {
		case <-grown:
		case <-pending:
		case <-timer.C:
			w.poll(ctx)
			return ctx.Err()
		case <-parked.Done():
			return ctx.Err()
		}
		if w.poll(ctx) {
			break
		}
		select {
		case <-time.After(minPollInterval):
		case <-timer.C:
			return ctx.Err()
		case <-parked.Done():
			return ctx.Err()
		}
	}
	return ctx.Err()
}

// maxBackOff limits the wait in backOff. The wait is short because the request holds memory during
// it, and because the store sends no signal when unreadable records become readable.
const maxBackOff = 500 * time.Millisecond

// stalled reports whether the store counted available bytes, but the reads returned neither records
// nor an error. If that empty response were sent at once, the client would retry in a busy loop.
func (w *fetchState) stalled() bool {
	counted := false
	for i := range w.entries {
		e := &w.entries[i]
		if len(e.records) > 0 || e.code != 0 || e.diverging != nil {
			return false
		}
		counted = counted || e.available > 0
	}
	return counted && w.minBytes > 0
}

// backOff delays a stalled request, until a partition grows or the wait is over.
func (w *fetchState) backOff(ctx context.Context, wait time.Duration) {
	if wait <= 0 {
		return
	}
	parked, stop := w.call.Park(ctx)
	defer stop()
	grown, pending, unwatch := w.watchGrowth()
	defer unwatch()
	select {
	case <-grown:
	case <-pending:
	case <-time.After(min(wait, maxBackOff)):
	case <-parked.Done():
	}
}

// poll counts the readable bytes, and reports whether the response is due.
func (w *fetchState) poll(ctx context.Context) bool {
	if w.session != nil {
		w.addPending(ctx)
	}
	w.countAll(ctx)
	live, total := w.idlePartitions(), int64(0)
	for i := range w.entries {
		e := &w.entries[i]
		if !e.live() {
			continue
		}
		err := e.countErr
		// A session's partition has nothing to read, so ask the store to report its next change.
		// Then count again, to catch an append that came just before the watch began.
		if err == nil && e.available == 0 && e.inSession != nil && w.session.watch(e.inSession, e.partition, w.store, w.callbacks) {
			err = w.count(ctx, e)
		}
		if err != nil {
			w.fail(e, err)
			continue
		}
		live++
		total += e.available
	}
	return live == 0 || w.failed || total >= w.minBytes
}

// countAll counts the available bytes of all live entries. It counts concurrently if the store
// supports concurrent reads.
func (w *fetchState) countAll(ctx context.Context) {
	if w.readers > 1 {
		// Give the goroutines a copy. Passing w itself would move it to the heap for all stores.
		shared := *w
		fanout.Each(ctx, w.readers, w.entries, shared.countLive)
		return
	}
	for i := range w.entries {
		w.countLive(ctx, &w.entries[i])
	}
}

// countLive counts an entry if it is live. It writes only to that entry, so calls for different
// entries may run concurrently.
func (w *fetchState) countLive(ctx context.Context, e *entry) {
	if e.live() {
		e.countErr = w.count(ctx, e)
	}
}

// count sets e.available to the number of bytes that the client can read from the partition.
func (w *fetchState) count(ctx context.Context, e *entry) (err error) {
	// The store also wakes the request when another gateway becomes the partition's leader. This
	// check then fails, which ends the wait.
	if err := w.leaders.Check(e.partition); err != nil {
		return err
	}
	// One batch is returned even if the limits are 0, so always count at least one byte.
	e.available, e.bounds, err = w.store.Available(ctx, e.partition, e.requested.FetchOffset, int64(max(1, e.limit())))
	if err == nil && w.committed {
		err = w.countCommitted(ctx, e)
	}
	return err
}

// watchGrowth returns two channels that signal new records. pending covers the partitions that the
// fetch session already watches, and grown covers all others. Either may be nil. The caller must
// call unwatch when it stops waiting.
func (w *fetchState) watchGrowth() (grown, pending <-chan struct{}, unwatch func()) {
	unwatch = func() {}
	if ps := w.unwatched(); len(ps) > 0 {
		grown, unwatch = w.store.Watch(ps)
	}
	if w.session != nil {
		pending = w.session.wake
	}
	return grown, pending, unwatch
}

// unwatched returns the partitions that may still grow, and that no session watches.
func (w *fetchState) unwatched() []backend.Partition {
	var ps []backend.Partition
	for i := range w.entries {
		if e := &w.entries[i]; e.code == 0 && !e.watched() {
			if ps == nil {
				ps = make([]backend.Partition, 0, len(w.entries)-i)
			}
			ps = append(ps, e.partition)
		}
	}
	return ps
}
