package durability

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// flushRetryMs is the pause after a flush.ms sync that could not open a file.
const flushRetryMs = 1000

// flusher is the Tracker of Flushed. It applies the topic configs flush.messages and flush.ms. As in
// Kafka, the append that reaches flush.messages is acknowledged after the sync.
type flusher struct {
	mode  *Flushed
	log   Log
	topic Topic

	mu        sync.Mutex
	requested int64     // records below this offset are synced, or about to be
	deadline  time.Time // when the flush.ms timer fires; zero if none runs

	flushing  sync.Mutex    // held during a sync, so that waiting appends share the next one
	dirSynced *segment.File // the last segment whose directory entry is synced
}

// CreatedFile leaves the directory to the first sync of the file.
func (*flusher) CreatedFile(string) error { return nil }

func (*flusher) AwaitName() {}

func (f *flusher) Wrote(w Write) { f.log.Show(w.File, 0, w.Extent) }

func (f *flusher) Pending() Waiter {
	cfg := f.topic.FlushConfig()
	if !cfg.Flushes() {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	status, _ := f.log.Status() // the flush reports a failure
	if status.Last.File == nil {
		return nil
	}
	if cfg.FlushMessages > 0 && status.Next-f.requested >= cfg.FlushMessages {
		f.requested = status.Next
	}
	if cfg.FlushMs > 0 && status.Next > f.requested {
		f.scheduleIn(cfg.FlushMs)
	}
	// Wait for any requested flush, even if this append did not trigger it. The append may be a
	// producer's retry of a batch that is still waiting for that flush.
	if cfg.FlushMessages == 0 || status.SyncedBelow >= f.requested {
		return nil
	}
	return &pendingFlush{flusher: f, offset: f.requested}
}

// BeforeRoll syncs the old segment if the topic has flush.messages, as every mirror does. Otherwise a power failure
// could cut the old segment short and keep the new one, which leaves a gap in the log. A producer's retry of a batch
// in that gap would be acknowledged as a duplicate. A mirror, whose copying resumes at the log end offset, would
// never refill the gap.
func (f *flusher) BeforeRoll() error {
	if f.topic.FlushConfig().FlushMessages > 0 {
		return f.SyncAll()
	}
	return nil
}

func (f *flusher) Rolled(old segment.Segment, _ int64) {
	if old.Size > 0 {
		f.mode.queueSync(f.log, old)
	}
}

func (f *flusher) Recovered(unsynced []segment.Segment) error {
	for _, g := range unsynced {
		if g.Sealed && f.mode.meta.Failure() == nil { // a failed store has not written them back
			f.mode.queueSync(f.log, g)
		}
	}
	return nil
}

func (f *flusher) SyncWithin(ms int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.scheduleIn(ms)
}

func (f *flusher) SyncAll() error { return f.flush(f.offsets().Next) }

// offsets returns the log's offsets, even if the partition is offline or deleted. flush detects that.
func (f *flusher) offsets() segment.Offsets {
	status, _ := f.log.Status()
	return status.Offsets
}

// scheduleIn starts a timer for a flush in ms milliseconds, unless a timer is already set to fire
// by then. The caller holds f.mu.
func (f *flusher) scheduleIn(ms int64) {
	wait := time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
	deadline := time.Now().Add(wait)
	if !f.deadline.IsZero() && !deadline.Before(f.deadline) {
		return
	}
	f.deadline = deadline
	f.mode.tasks.Go(func() {
		if backoff.Sleep(f.mode.tasks.Context(), wait) == nil { // fails on shutdown, which syncs everything anyway
			f.onTimer(deadline)
		}
	})
}

// onTimer does the flush that was due at the given deadline.
func (f *flusher) onTimer(deadline time.Time) {
	f.mu.Lock()
	if !f.deadline.Equal(deadline) { // a timer with an earlier deadline has replaced this one
		f.mu.Unlock()
		return
	}
	offset := f.offsets().Next
	f.requested = offset
	f.deadline = time.Time{}
	f.mu.Unlock()

	if err := f.flush(offset); err == nil { // flush logs its own errors
		f.log.MarkDirty() // the checkpoint records how much is synced
	} else if f.log.Err() == nil {
		f.SyncWithin(flushRetryMs)
	}
}

// flush blocks until the records below an offset are on disk.
func (f *flusher) flush(offset int64) error {
	f.flushing.Lock()
	defer f.flushing.Unlock()
	if f.offsets().SyncedBelow >= offset {
		return nil
	}
	release := f.mode.TakeSlot()
	defer release()

	log, err := f.log.Snapshot(f.offsets().SyncedBelow)
	if err != nil || len(log.Segments) == 0 {
		return err
	}
	for _, seg := range log.Segments {
		if syncErr := f.mode.syncer.syncFile(f.log, seg.File); !errors.Is(syncErr, segment.ErrDeleted) { // a deleted segment needs no sync
			err = errors.Join(err, syncErr)
		}
	}
	last := log.Segments[len(log.Segments)-1].File
	if err == nil && f.dirSynced != last {
		err = f.mode.syncer.syncDir(f.log)
	}
	if err != nil {
		return f.handleError(err)
	}
	f.dirSynced = last
	f.log.MarkSynced(0, log.Next)
	return nil
}

// handleError returns the error for a flush that has failed. After a failed fsync, the partition is
// offline. After any other error, such as a file that cannot be opened, the next flush tries again.
func (f *flusher) handleError(err error) error {
	if unusable := f.log.Err(); unusable != nil {
		return unusable
	}
	return f.mode.guard.WriteError(fmt.Errorf("flush %s: %w", f.log.ID(), err))
}

// pendingFlush is the Waiter of Flushed.
type pendingFlush struct {
	flusher *flusher
	offset  int64      // the records below it must be synced
	result  chan error // nil unless it has been started
}

func (p *pendingFlush) start() {
	p.result = make(chan error, 1)
	go func() { p.result <- p.flusher.flush(p.offset) }()
}

func (*pendingFlush) awaitSharedLog(context.Context) error { return nil }

// awaitSegment cannot be canceled, because the request keeps the store open for the flush.
func (p *pendingFlush) awaitSegment(context.Context) error {
	var err error
	if p.result != nil {
		err = <-p.result
	} else {
		err = p.flusher.flush(p.offset)
	}
	if err != nil {
		return outcomeUnknown(err)
	}
	return nil
}
