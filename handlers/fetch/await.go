package fetch

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage"
	"github.com/iggykafka/gateway/internal/storage/gapmarker"
)

// This file implements the long poll of Fetch. The request counts the bytes that are available in
// its partitions, without reading them, and sleeps until there are enough. Each requested partition
// is an "entry". An entry is "live" if it is to be read: it has no error, and the client's position
// has not diverged from the log. A "session" is a fetch session (KIP-227).

// minPollInterval is the minimum interval between polls for a request that needs more than one
// append to reach min bytes. Without it, every small append would make the request check all
// its partitions.
const minPollInterval = 5 * time.Millisecond

// await blocks until the response is due: min bytes are available, no partition is readable, a
// partition has failed, the wait has expired, or the gateway shuts down. It reads no records.
// It returns an error only if ctx ends, as when the client disconnects.
func (fs *fetchState) await(ctx context.Context, wait time.Duration) error {
	if fs.poll(ctx) || wait <= 0 {
		return ctx.Err()
	}
	// Park returns a context that ends with ctx, and also when the gateway starts to shut down.
	parked, stop := fs.call.Park(ctx)
	defer stop()
	grown, sessionWake, unwatch := fs.watchGrowth()
	defer unwatch()
	timer := time.NewTimer(wait)
	defer timer.Stop()
	// Check again first: an append before the watch began sends no signal.
	for !fs.poll(ctx) {
		select {
		case <-grown:
		case <-sessionWake:
		case <-timer.C: // new records would have sent a signal, and the next Fetch finds any other change
			return ctx.Err()
		case <-parked.Done():
			return ctx.Err()
		}
		if fs.poll(ctx) {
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

// countedButReadNothing reports whether the store counted available bytes, but the reads returned neither records nor
// an error. If that empty response were sent at once, the client would retry in a busy loop.
//
// A placeholder for a wide range of offsets without records (see package gapmarker) counts as nothing read. Sarama
// advances by only one offset for each such response, so it would loop in the same way.
func (fs *fetchState) countedButReadNothing() bool {
	counted := false
	for i := range fs.entries {
		e := &fs.entries[i]
		read := len(e.records) > 0 && !gapmarker.IsWidePlaceholder(e.records, e.requested.FetchOffset)
		if read || e.code != 0 || e.diverging != nil {
			return false
		}
		counted = counted || e.available > 0
	}
	return counted && fs.minBytes > 0
}

// backOff delays an empty response for which countedButReadNothing is true. It returns when a
// partition grows, or after wait, which it caps at maxBackOff.
func (fs *fetchState) backOff(ctx context.Context, wait time.Duration) {
	if wait <= 0 {
		return
	}
	parked, stop := fs.call.Park(ctx)
	defer stop()
	grown, sessionWake, unwatch := fs.watchGrowth()
	defer unwatch()
	select {
	case <-grown:
	case <-sessionWake:
	case <-time.After(min(wait, maxBackOff)):
	case <-parked.Done():
	}
}

// poll counts the readable bytes, and reports whether the response is due.
func (fs *fetchState) poll(ctx context.Context) bool {
	if fs.session != nil {
		fs.addPending(ctx) // add entries for the session's partitions that may have changed
	}
	fs.countAll(ctx)
	// The session's unchanged (idle) partitions have no entry, but count as live.
	live, total := fs.idlePartitions(), int64(0)
	for i := range fs.entries {
		e := &fs.entries[i]
		if !e.live() {
			continue
		}
		err := e.countErr
		// If a session's partition has nothing to read, ask the store to report its next change.
		// Then count again, to catch an append that came just before the watch began.
		if err == nil && e.available == 0 && e.inSession != nil && fs.session.watch(e.inSession, e.partition, fs.store, fs.callbacks) {
			err = fs.count(ctx, e)
		}
		if err != nil {
			fs.fail(e, err)
			continue
		}
		live++
		total += e.available
	}
	return live == 0 || fs.respondNow || total >= fs.minBytes
}

// countAll counts the available bytes of all live entries. It counts concurrently if the store
// supports concurrent reads.
func (fs *fetchState) countAll(ctx context.Context) {
	if fs.maxReaders > 1 {
		// Give the goroutines a copy. Passing fs itself would make it escape to the heap, even for
		// stores that never take this branch.
		shared := *fs
		storage.ReadEach(ctx, fs.maxReaders, fs.entries, shared.countLive)
		return
	}
	for i := range fs.entries {
		fs.countLive(ctx, &fs.entries[i])
	}
}

// countLive counts an entry if it is live. It writes only to that entry, so calls for different
// entries may run concurrently.
func (fs *fetchState) countLive(ctx context.Context, e *entry) {
	if e.live() {
		e.countErr = fs.count(ctx, e)
	}
}

// count sets e.available to the number of bytes that the client can read from the partition.
func (fs *fetchState) count(ctx context.Context, e *entry) (err error) {
	// The store also wakes the request when another gateway becomes the partition's leader. This
	// check then fails, which ends the wait.
	if err := fs.leaders.Check(e.partition); err != nil {
		return err
	}
	// Available stops counting at its last argument, here the partition's size limit. One batch is
	// returned even if that limit is 0, so always count at least one byte.
	e.available, e.bounds, err = fs.store.Available(ctx, e.partition, e.requested.FetchOffset, int64(max(1, e.limit())))
	if err == nil && fs.readCommitted {
		err = fs.countCommitted(ctx, e)
	}
	return err
}

// watchGrowth returns two channels that signal new records. sessionWake covers the partitions that the
// fetch session already watches, and grown covers all others. Either may be nil. The caller must
// call unwatch when it stops waiting.
func (fs *fetchState) watchGrowth() (grown, sessionWake <-chan struct{}, unwatch func()) {
	unwatch = func() {}
	if ps := fs.unwatched(); len(ps) > 0 {
		grown, unwatch = fs.store.Watch(ps)
	}
	if fs.session != nil {
		sessionWake = fs.session.wake
	}
	return grown, sessionWake, unwatch
}

// unwatched returns the partitions that may still grow, and that no session watches.
func (fs *fetchState) unwatched() []backend.Partition {
	var ps []backend.Partition
	for i := range fs.entries {
		if e := &fs.entries[i]; e.code == 0 && !e.watched() {
			if ps == nil {
				ps = make([]backend.Partition, 0, len(fs.entries)-i)
			}
			ps = append(ps, e.partition)
		}
	}
	return ps
}
