package embedded

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file implements the topic configs flush.messages and flush.ms, which sync a topic's
// partitions to disk when storage.sync is off. (sync.go handles storage.sync.) As in Kafka, the
// append that reaches flush.messages is acknowledged after the sync, and consumers can read records
// before they are synced.

// concurrentFlushes bounds the partitions that are synced at a time. Each sync
// blocks a thread.
const concurrentFlushes = 16

// flushRetryMs is the pause after a flush.ms sync that could not open a file.
const flushRetryMs = 1000

// mirrorFlushes replaces the flush configs of a mirror, a copy of another cluster's topic, so that
// every write of copied records is synced.
var mirrorFlushes = topicconfig.Config{FlushMessages: 1}

// flusher schedules the syncs of a partition. Each sync advances partition.syncedBelow, the offset
// below which all records are on disk.
type flusher struct {
	p *partition

	// The partition's write lock, p.w, guards these two fields.
	requested int64     // records below this offset are synced, or about to be
	deadline  time.Time // when the flush.ms timer fires; zero if none runs

	mu        sync.Mutex // held during a sync, so that waiting appends share the next one
	dirSynced *segment   // the last segment whose directory entry is synced
}

// ensureFlusher returns the partition's flusher, creating it if necessary. The
// caller holds the write lock p.w.
func (p *partition) ensureFlusher() *flusher {
	if p.flusher == nil {
		p.flusher = &flusher{p: p}
	}
	return p.flusher
}

// flushConfig returns the config whose flush settings apply to the topic.
func (t *topic) flushConfig() *topicconfig.Config {
	if t.mirrorSource() != "" {
		// Copying into a mirror resumes at the log end offset. If a power failure lost unsynced
		// records below that offset, they would never be copied again. So sync every write.
		return &mirrorFlushes
	}
	return &t.info.Load().Config
}

// needsFlush applies the topic's flush settings to what has been written. It
// returns the sync that an append must wait for, or nil. The caller holds p.w.
func (p *partition) needsFlush() *pendingSync {
	cfg := p.topic.flushConfig()
	if !cfg.Flushes() {
		return nil
	}
	f := p.ensureFlusher()
	if cfg.FlushMessages > 0 && p.next-f.requested >= cfg.FlushMessages {
		f.requested = p.next
	}
	if cfg.FlushMs > 0 && p.next > f.requested {
		f.scheduleIn(cfg.FlushMs)
	}
	if cfg.FlushMessages == 0 {
		return nil
	}
	// Wait for any requested flush, even if this append did not trigger it. The append may be a
	// producer's retry of a batch that is still waiting for that flush.
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.syncedBelow >= f.requested {
		return nil
	}
	return &pendingSync{p: p, offset: f.requested}
}

// scheduleIn starts a timer for a flush in ms milliseconds, unless a timer is already set to fire
// by then. The caller holds the partition's write lock.
func (f *flusher) scheduleIn(ms int64) {
	wait := time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
	deadline := time.Now().Add(wait)
	if !f.deadline.IsZero() && !deadline.Before(f.deadline) {
		return
	}
	f.deadline = deadline
	f.p.tasks.Go(func() {
		if backoff.Sleep(f.p.tasks.ctx, wait) == nil { // fails on shutdown, which syncs everything anyway
			f.onTimer(deadline)
		}
	})
}

// onTimer does the flush that was due at the given deadline.
func (f *flusher) onTimer(deadline time.Time) {
	p := f.p
	p.w.Lock()
	if !f.deadline.Equal(deadline) { // a timer with an earlier deadline has replaced this one
		p.w.Unlock()
		return
	}
	f.deadline, f.requested = time.Time{}, p.next
	offset := f.requested
	p.w.Unlock()

	err := f.flush(offset) // flush logs its own errors

	p.w.Lock()
	defer p.w.Unlock()
	if err == nil {
		// Schedule a checkpoint, which records how much is synced. 0 is the number of new bytes.
		p.checkpoints.markDirty(p, 0)
	} else if p.checkUsable() == nil {
		f.scheduleIn(flushRetryMs)
	}
}

// awaitFlushes runs the flushes of one Append call concurrently, and waits for them. A failed flush
// replaces the result of its append with an error.
func awaitFlushes(flushes []*pendingSync) {
	if len(flushes) == 0 {
		return
	}
	flush := func(pending *pendingSync) {
		if err := pending.p.flusher.flush(pending.offset); err != nil {
			// The batch was written, and may be there after a restart.
			*pending.result = refused(fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, err))
		}
	}
	var others sync.WaitGroup
	for _, pending := range flushes[1:] {
		others.Go(func() { flush(pending) })
	}
	flush(flushes[0])
	others.Wait()
}

// flush blocks until the records below an offset are on disk.
func (f *flusher) flush(offset int64) error {
	p := f.p
	f.mu.Lock()
	defer f.mu.Unlock()
	p.mu.Lock()
	synced := p.syncedBelow >= offset
	p.mu.Unlock()
	if synced {
		return nil
	}
	p.flushSlots <- struct{}{} // a semaphore with concurrentFlushes slots
	defer func() { <-p.flushSlots }()

	p.mu.Lock()
	next, err := p.next, p.checkUsableLocked()
	segments := slices.Clone(p.segments[p.segmentIndexFor(p.syncedBelow):])
	p.mu.Unlock()
	if err != nil || len(segments) == 0 {
		return err
	}
	for _, seg := range segments {
		if syncErr := p.syncFile(seg); !errors.Is(syncErr, errSegmentDeleted) { // a deleted segment needs no sync
			err = errors.Join(err, syncErr)
		}
	}
	last := segments[len(segments)-1]
	if err == nil && f.dirSynced != last {
		err = p.checkSync(syncTopicDir(p.fs, p.topic.dir))
	}
	if err != nil {
		return f.handleError(err)
	}
	f.dirSynced = last
	p.mu.Lock()
	defer p.mu.Unlock()
	p.syncedBelow = max(p.syncedBelow, next)
	return nil
}

// handleError returns the error for a flush that has failed. After a failed fsync, the partition is
// offline. After any other error, such as a file that cannot be opened, the next flush tries again.
func (f *flusher) handleError(err error) error {
	p := f.p
	if unusable := p.checkUsable(); unusable != nil {
		return unusable
	}
	return p.disk.writeError(fmt.Errorf("flush %s: %w", p.name(), err))
}
