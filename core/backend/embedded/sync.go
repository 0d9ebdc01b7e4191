package embedded

import (
	"context"
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/wal"
)

// This file implements storage.sync (Config.Sync), with which an append is acknowledged and shown
// to readers only after an fsync. For a small append, that is the one of the shared write-ahead log
// (sharedlog.go). A large one syncs its own segment, and so does any that the shared log cannot take
// or fails to commit. A partition runs one such fsync at a time, and the appends that arrive
// meanwhile share the next. Without storage.sync, flush.go decides when to sync. A partition has
// two locks: w serializes writes, and mu guards the state that readers use. "w is held" means that
// the caller must hold w.

// pendingSync is an appended batch that must be synced before it is
// acknowledged.
type pendingSync struct {
	p      *partition
	g      *segment
	size   int64       // the number of bytes of the segment that must be synced
	offset int64       // without storage.sync: the offset below which records must be flushed
	commit *wal.Commit // the shared log's commit that has the last of those bytes, or nil
	result *backend.Appended
}

// loggedBatch is a batch that the shared log has committed.
type loggedBatch struct {
	position int64
	written  segmentValue // its segment, up to its end
}

// share adds a batch that has just been written to the shared log, unless it is part of a large
// append. It returns the commit, or nil; w is held.
func (p *partition) share(g *segment, batch []byte, appendSize int64) *wal.Commit {
	if appendSize >= p.largeAppend || p.disk.full() {
		return nil
	}
	if g.sharedBytes += int64(len(batch)); g.sharedBytes >= earlySyncAppends*p.largeAppend {
		select {
		case p.busy <- busySegment{p, g}:
			g.sharedBytes = 0
		default: // the trimmer has other work, so the next append asks again
		}
	}
	logged := loggedBatch{g.size - int64(len(batch)), g.value()}
	return p.shared.Append(wal.Entry{Segment: p.inSharedLog(g), Position: logged.position, Data: batch}, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.checkUsableLocked() == nil {
			g.logged = append(g.logged, logged)
			p.showLogged(g)
		}
	})
}

// showLogged shows the committed batches of a segment, unless they follow bytes that still wait for
// its own sync; mu is held.
func (p *partition) showLogged(g *segment) {
	n := 0
	for ; n < len(g.logged) && g.logged[n].position <= g.visibleSize; n++ {
		p.show(g, g.logged[n].written)
	}
	g.logged = slices.Delete(g.logged, 0, n)
}

// show makes the durable beginning of a segment visible to readers; mu is held.
func (p *partition) show(g *segment, durable segmentValue) {
	g.makeVisible(durable.size, durable.maxTime)
	p.highWatermark = max(p.highWatermark, durable.next)
	p.watchers.Wake()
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
	return &pendingSync{p: p, g: g, size: g.size, commit: p.lastCommit}
}

// awaitSyncs waits for all syncs. It starts them all first, so that they run
// concurrently.
func awaitSyncs(ctx context.Context, syncs []*pendingSync, syncWrites bool) {
	if !syncWrites {
		awaitFlushes(syncs)
		return
	}
	for _, s := range syncs {
		s.start()
	}
	for _, s := range syncs {
		if s.commit == nil {
			continue
		}
		select {
		case <-s.commit.Start():
			// The batch is now visible, unless the commit has failed or an earlier append is not synced.
			s.commit = nil
			s.start()
		case <-ctx.Done():
			*s.result = refused(ctx.Err())
		}
	}
	for _, s := range syncs {
		if s.commit != nil { // canceled
			continue
		}
		if err := s.p.syncTo(ctx, s.g, s.size); err != nil {
			*s.result = refused(err)
		}
	}
}

// start starts the commit, or else the segment's own sync if that is needed.
func (s *pendingSync) start() {
	if s.commit != nil {
		s.commit.Start()
		return
	}
	s.p.mu.Lock()
	defer s.p.mu.Unlock()
	s.p.startSync(s.g, s.size)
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
	// With storage.sync, the bytes that are visible to readers are those that are synced, here or in
	// the shared log.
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
	p.show(g, written)
	p.showLogged(g)
}
