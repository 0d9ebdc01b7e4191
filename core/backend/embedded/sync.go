package embedded

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
)

// This file implements storage.sync (Config.Sync), with which an append is acknowledged and shown
// to readers only after an fsync. A partition runs one fsync at a time, and the appends that arrive
// meanwhile share the next. Without storage.sync, flush.go decides when to sync. A partition has
// two locks: w serializes writes, and mu guards the state that readers use. "w is held" means that
// the caller must hold w.

// pendingSync is an appended batch that must be synced before it is
// acknowledged.
type pendingSync struct {
	p      *partition
	g      *segment
	size   int64 // the number of bytes of the segment that must be synced
	offset int64 // without storage.sync: the offset below which records must be flushed
	result *backend.Appended
}

// runningSync is an fsync in flight. done is closed when it ends.
type runningSync struct {
	done chan struct{}
	// openErr is why the file could not be opened. It is valid once done is closed.
	openErr error
}

// needsSync returns the sync that an append to g must wait for, or nil; w is
// held.
func (p *partition) needsSync(g *segment) *pendingSync {
	switch {
	case g == nil:
		return nil
	case !p.syncWrites:
		return p.needsFlush()
	}
	return &pendingSync{p: p, g: g, size: g.size}
}

// awaitSyncs waits for all syncs. It starts them all first, so that they run
// concurrently.
func awaitSyncs(ctx context.Context, syncs []*pendingSync, syncWrites bool) {
	if !syncWrites {
		awaitFlushes(syncs)
		return
	}
	for _, s := range syncs {
		s.p.mu.Lock()
		s.p.startSync(s.g, s.size)
		s.p.mu.Unlock()
	}
	for _, s := range syncs {
		if err := s.p.syncTo(ctx, s.g, s.size); err != nil {
			*s.result = refused(err)
		}
	}
}

// syncTo waits until the first size bytes of a segment are synced. Appends that
// arrive during a sync share the next one.
func (p *partition) syncTo(ctx context.Context, g *segment, size int64) error {
	for {
		p.mu.Lock()
		running := p.startSync(g, size)
		failure := p.failure
		p.mu.Unlock()
		if running == nil && failure != nil {
			// The batch was written, and may be there after a restart.
			return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, failure)
		}
		if running == nil {
			return nil
		}
		select {
		case <-running.done:
			if running.openErr != nil {
				// The batch was written, and the next sync includes it.
				return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, running.openErr)
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// startSync returns the running sync, and starts one if there is none. It
// returns nil if the bytes are already synced or the partition is offline; mu
// is held.
func (p *partition) startSync(g *segment, size int64) *runningSync {
	// With storage.sync, the bytes that are visible to readers are those that are synced.
	if g.visibleSize >= size || p.failure != nil {
		return nil
	}
	if p.syncing == nil {
		run := &runningSync{done: make(chan struct{})}
		p.syncing = run
		// This sync covers only what has been written so far.
		written := g.value()
		p.tasks.Go(func() { p.runSync(g, written, run) })
	}
	return p.syncing
}

// runSync syncs a segment and makes the synced records visible to readers.
func (p *partition) runSync(g *segment, written segmentValue, run *runningSync) {
	err := p.dir.volume.watch(func() error { return p.syncFile(g) })
	p.mu.Lock()
	defer p.mu.Unlock()
	defer close(run.done)
	p.syncing = nil
	if p.closed {
		p.failure = backend.ErrUnknownTopic
		return
	}
	if p.failure != nil { // an fsync has failed
		return
	}
	if err != nil {
		run.openErr = p.disk.writeError(fmt.Errorf("sync %s: %w", p.name(), err))
		return
	}
	g.makeVisible(written.size, written.maxTime)
	p.highWatermark = max(p.highWatermark, written.next)
	p.watchers.Wake()
}
