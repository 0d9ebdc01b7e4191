package embedded

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/wal"
	"github.com/iggykafka/gateway/internal/util/lists"
)

// With storage.sync, small appends become durable through one write-ahead log that all partitions
// share. Package wal states its invariants, and sync.go appends to it. This file moves its entries
// into synced segments: in the background, at a shutdown, and in the replay that begins a recovery.

const (
	// sharedLogDir is in topicsDir, so that every copy of the segments has the log that belongs to them.
	sharedLogDir = "wal"
	// trimInterval is how long an entry waits for the sync of its segment. It is well below the 30
	// seconds after which Linux would write all those files at once.
	trimInterval = 5 * time.Second
	// trimRate is the maximum number of segments that are synced per second in the background.
	trimRate = 500
	// A segment that has got the bytes of so many large appends is synced without waiting for a trim. A
	// sync of megabytes would occupy a slow volume, and delay all commits, for tens of milliseconds.
	earlySyncAppends = 4
)

// busySegment is due for an early sync.
type busySegment struct {
	p *partition
	g *segment
}

// sharedLogLimits are constant, except in tests.
type sharedLogLimits struct {
	// largeAppend is the size from which an append syncs its own segment. With 0, all do.
	largeAppend int64
	maxBytes    int64
}

// A sync takes two operations, in which a typical network volume could write about 80 kB. So writing
// less than that twice is cheaper than a sync of its own.
var defaultSharedLogLimits = sharedLogLimits{largeAppend: 64 << 10, maxBytes: 128 << 20}

func (d *dataDir) sharedLogPath() string { return d.fs.PathJoin(d.path, topicsDir, sharedLogDir) }

func (d *dataDir) segmentPath(s wal.Segment) string {
	return d.fs.PathJoin(d.path, topicsDir, s.Topic.String(), segmentFile(s.Partition, s.Base, 0))
}

func (p *partition) inSharedLog(g *segment) wal.Segment {
	return wal.Segment{Topic: p.topic.id, Partition: p.index, Base: g.base}
}

func newSharedLog(disk *diskGuard, maxBytes int64) *wal.Log {
	return wal.New(disk.dir.fs, disk.dir.sharedLogPath(), wal.Options{MaxBytes: maxBytes, Run: func(commit func() error) error {
		return disk.checkSharedLog(disk.dir.volume.watch(commit))
	}})
}

// checkSharedLog returns err, and reports it. Appends sync their own segments while the shared log
// fails. A failed sync also makes the store reopen, as that of any other file does.
func (g *diskGuard) checkSharedLog(err error) error {
	switch {
	case errors.Is(err, wal.ErrSync):
		g.dir.log.Error("cannot sync the shared write-ahead log; the store reopens when the disk works", errorField(err))
		g.dir.volume.syncFailed(fmt.Errorf("shared write-ahead log: %w", err))
	case vfs.IsNoSpaceError(err):
		g.dir.space.setFull(true)
	case err != nil && !errors.Is(err, context.Canceled):
		g.dir.sharedLogFailure.Store(&sharedLogFailure{err, time.Now()})
		g.logLimit.Do(func() { g.dir.log.Error("cannot use the shared write-ahead log; will retry", errorField(err)) })
	}
	return err
}

// sharedLogFailure is an error that does not make the store reopen.
type sharedLogFailure struct {
	err error
	at  time.Time
}

// lasts reports whether there is a failure, and the retries, which follow every trimInterval, may have failed too.
func (f *sharedLogFailure) lasts() bool { return f != nil && time.Since(f.at) < 3*trimInterval }

// loadSharedLog reads what earlier processes have left in a log. Damage is an error, except for Verify
// and Repair, because acknowledged records may be lost. It returns the damaged files.
func (d *dataDir) loadSharedLog(log *wal.Log) (damaged []string, _ error) {
	damaged, err := log.Load()
	if err != nil {
		return nil, d.unusable(err)
	}
	for _, path := range damaged {
		if d.problems == nil {
			return nil, fmt.Errorf("the shared write-ahead log %s is damaged: restore %s from a backup, or run kafka-gateway storage repair", path, d.name)
		}
		d.sharedLogDamaged = true
		d.report(Problem{Path: path, Description: "the shared write-ahead log is damaged, so acknowledged records may be lost",
			Action: "replay its intact records; keep the original in " + quarantineDir})
	}
	return damaged, nil
}

// trimmer syncs the segments that have entries in the shared log, so that it can drop them.
type trimmer struct {
	*logStorage
	topics *topicTable
}

// replay writes the entries of earlier processes to their segments. It goes by the files alone, because
// the metadata may show a deletion that is not stored. A partition whose segment cannot be written
// or synced is offline, and keeps its entries for the next replay.
func (t trimmer) replay(ctx context.Context) error {
	damaged, err := t.dir.loadSharedLog(t.shared)
	if err != nil {
		return err
	}
	for _, path := range damaged {
		if _, err := t.dir.keepInQuarantine(path); err != nil {
			return t.dir.unusable(err)
		}
	}
	var begun sync.Once
	err = t.shared.Trim(ctx, concurrentFlushes, func(b *wal.Backlog) bool {
		begun.Do(func() { t.log.Info("replaying the shared write-ahead log") })
		err := t.restore(b)
		if vfs.IsNoSpaceError(err) {
			t.dir.space.deleteBallastFile() // another segment's replay may have just deleted it
			err = t.restore(b)
		}
		if p := t.partition(b); err != nil && p != nil {
			p.failRecovery(err)
		}
		return err == nil
	})
	if err != nil && ctx.Err() == nil {
		// A later replay would write the old entries over new records, so accept none.
		t.meta.fail(fmt.Errorf("shared write-ahead log: %w", err))
	}
	return ctx.Err()
}

// restore writes a backlog to its segment's file, and syncs that, unless the file has been deleted.
func (t trimmer) restore(b *wal.Backlog) error {
	path := t.dir.segmentPath(b.Segment)
	info, err := t.fs.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	file, err := t.fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := b.Restore(file, info.Size()); err != nil {
		return fsyncError(err) // the bytes are as uncertain as after a failed sync
	}
	return fsyncError(file.SyncData())
}

func (t trimmer) run(ctx context.Context) {
	tick := time.NewTicker(trimInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-t.shared.Due():
		case s := <-t.busy:
			_ = s.p.syncFile(s.g) // its entries stay, so the next trim meets any error again
			continue
		}
		t.trim(ctx)
	}
}

// trim syncs one segment at a time, which leaves most of the volume's operations to the appends.
func (t trimmer) trim(ctx context.Context) {
	pace := rate.NewLimiter(trimRate, concurrentFlushes)
	_ = t.disk.checkSharedLog(t.shared.Trim(ctx, 1, func(b *wal.Backlog) bool { return pace.Wait(ctx) == nil && t.store(b) }))
}

// release trims the log if it has copies of records that compaction is about to erase.
func (t trimmer) release(ctx context.Context, p *partition, segments []*segment) {
	if t.shared.Holds(lists.Map(segments, p.inSharedLog)...) {
		t.trim(ctx)
	}
}

// finish closes the log, and reports whether it could be emptied. The caller has stopped all other work.
func (t trimmer) finish() (empty bool) {
	t.shared.Close()
	_ = t.disk.checkSharedLog(t.shared.Trim(context.Background(), concurrentFlushes, t.store))
	if empty = t.shared.RemoveIfEmpty(); !empty {
		t.log.Warn("the shared write-ahead log still has records, which the next start replays; until then, earlier releases refuse the store")
	}
	return empty
}

// store reports whether a running store no longer needs a backlog.
func (t trimmer) store(b *wal.Backlog) bool {
	p := t.partition(b)
	g, size := p.usableSegment(b.Base)
	if g == nil {
		// A segment leaves memory before its deletion is stored, and its file goes only afterwards.
		_, err := t.fs.Stat(t.dir.segmentPath(b.Segment))
		return errors.Is(err, fs.ErrNotExist)
	}
	file, err := t.files.acquire(&g.slot, g.name, true) // true: open it for writing
	if err == nil {
		defer file.release()
		if !file.hasWritten(b.From) {
			err = b.Restore(file, size)
		}
	}
	if err == nil {
		err = p.syncFile(g)
	}
	if !errors.Is(err, errSegmentDeleted) && p.checkUsable() == nil {
		_ = t.disk.checkSharedLog(err)
	}
	return err == nil
}

// partition returns the partition of a backlog, or nil if it has been deleted.
func (t trimmer) partition(b *wal.Backlog) *partition {
	p, _ := t.topics.partition(backend.Partition{Topic: b.Topic, Index: b.Partition})
	return p
}

// usableSegment returns the segment that appends have written at a base offset, and its size. It returns
// nil if that has left the log, or the partition is nil or offline.
func (p *partition) usableSegment(base int64) (_ *segment, size int64) {
	if p == nil {
		return nil, 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.checkUsableLocked() != nil || len(p.segments) == 0 {
		return nil, 0
	}
	if g := p.segments[p.segmentIndexFor(base)]; g.id() == (segmentID{base: base}) {
		return g, g.size
	}
	return nil, 0
}
