package embedded

import (
	"context"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
)

// pendingSync is a batch that waits for the disk.
type pendingSync struct {
	p      *partition
	g      *segment
	size   int64 // how far the segment must have reached the disk
	offset int64 // without storage.sync: the offset below which records must be flushed
	result *backend.Appended
}

// syncRun is a sync with storage.sync that is in flight.
type syncRun struct {
	done chan struct{}
	// openErr is why the file could not be opened. It is valid once done is closed.
	openErr error
}

// needsSync returns what to wait for until all that has been written is on the
// disk, or nil; w is held.
func (p *partition) needsSync(g *segment) *pendingSync {
	switch {
	case g == nil:
		return nil
	case !p.syncWrites:
		return p.needsFlush()
	}
	return &pendingSync{p: p, g: g, size: g.size}
}

// awaitSyncs waits for all of them. Every partition gets its sync going before
// the first is waited for.
func awaitSyncs(ctx context.Context, syncs []*pendingSync, syncWrites bool) {
	if !syncWrites {
		awaitFlushes(syncs)
		return
	}
	for _, w := range syncs {
		w.p.mu.Lock()
		w.p.startSync(w.g, w.size)
		w.p.mu.Unlock()
	}
	for _, w := range syncs {
		if err := w.p.syncTo(ctx, w.g, w.size); err != nil {
			*w.result = refused(err)
		}
	}
}

// syncTo waits until a segment has reached the disk up to size. Whoever waits
// while a sync is running shares the next one.
func (p *partition) syncTo(ctx context.Context, g *segment, size int64) error {
	for {
		p.mu.Lock()
		running := p.startSync(g, size)
		fault := p.fault
		p.mu.Unlock()
		if running == nil && fault != nil {
			// The batch was written, and may be there after a restart.
			return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, fault)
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

// startSync returns the running sync, after starting one if there is none; nil when
// nothing is to be waited for. mu is held.
func (p *partition) startSync(g *segment, size int64) *syncRun {
	if g.visible >= size || p.fault != nil {
		return nil
	}
	if p.syncing == nil {
		run := &syncRun{done: make(chan struct{})}
		p.syncing = run
		// What is written from now on is for the next sync.
		written := g.value()
		p.tasks.Go(func() { p.runSync(g, written, run) })
	}
	return p.syncing
}

// runSync brings a segment to the disk and shows its records to readers.
func (p *partition) runSync(g *segment, written segmentValue, run *syncRun) {
	err := p.files.sync(g)
	p.mu.Lock()
	defer p.mu.Unlock()
	defer close(run.done)
	p.syncing = nil
	if p.gone {
		p.fault = backend.ErrUnknownTopic
		return
	}
	if err != nil && !errors.Is(err, errFsync) {
		run.openErr = p.disk.writeError(fmt.Errorf("sync %s: %w", p.name(), err))
		return
	}
	if err != nil {
		// What the disk has is unknown now, and a second sync may falsely
		// succeed: the files are read again at the next start.
		p.logger().Error("cannot sync a segment file to disk; the partition is offline until the gateway restarts", zap.String("file", g.name), cause(err))
		p.fail(err)
		return
	}
	g.show(written.size, written.maxTime)
	p.end = max(p.end, written.next)
	p.watchers.Wake()
}
