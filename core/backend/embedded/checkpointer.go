package embedded

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend/watch"
)

const (
	// checkpointInterval and checkpointBytes bound how much of the logs recovery
	// has to rescan after a crash.
	checkpointInterval = 5 * time.Second
	checkpointBytes    = 64 << 20
)

// checkpointBatchBytes is how large a batch of checkpoints grows, in bytes, before it
// is committed.
const checkpointBatchBytes = 1 << 20

// checkpointer tracks the work that appends leave to the background. It writes checkpoints, the
// snapshots of a partition's state from which recovery starts (checkpoint.go), and it syncs
// segments that have become full. The store's background goroutine, the maintainer, calls it.
type checkpointer struct {
	dir        *dataDir
	meta       *meta
	wake       watch.Watcher // wakes the maintainer
	syncWrites bool          // Config.Sync: every append is synced

	// saving is held from building a checkpoint until it is committed. It is taken
	// before the lock topicTable.committing and before a partition's write lock, w.
	saving sync.Mutex

	unsaved atomic.Int64 // bytes appended since the last checkpoint

	mu       sync.Mutex
	dirty    []*partition // changed since their last checkpoint
	unsynced []fullSegment
}

// fullSegment is a segment g of partition p that gets no more appends and is waiting to be synced.
type fullSegment struct {
	p *partition
	g *segment
	// synced is set once the file is synced. The segment then stays queued until
	// the earlier segments of its partition are synced too. logged is set once a
	// failure has been logged.
	synced, logged bool
}

// markDirty schedules a checkpoint for a partition that has changed. bytes is how much was appended
// to it. The caller holds p.w.
func (c *checkpointer) markDirty(p *partition, bytes int64) {
	p.unsynced = true
	if !p.dirty {
		p.dirty = true
		c.mu.Lock()
		c.dirty = append(c.dirty, p)
		c.mu.Unlock()
	}
	if c.unsaved.Add(bytes) >= checkpointBytes {
		c.wake.Wake()
	}
}

// takeDirty returns the partitions that need a checkpoint, and empties the list.
func (c *checkpointer) takeDirty() []*partition {
	c.unsaved.Store(0)
	c.mu.Lock()
	defer c.mu.Unlock()
	dirty := c.dirty
	c.dirty = nil
	return dirty
}

// save writes the checkpoints of partitions. It does no harm if a crash loses
// them, because recovery can rebuild them from the segment files. If synced is set, the files
// have been synced, and the checkpoints are committed durably.
func (c *checkpointer) save(ps []*partition, synced bool) error {
	c.saving.Lock()
	defer c.saving.Unlock()
	// A buffered commit may be lost in a crash, and a durable one survives a power failure.
	how := buffered
	if synced {
		how = durable
	}
	b := c.meta.batch()
	for _, p := range ps {
		if p.addCheckpoint(b, synced); b.changes.Len() >= checkpointBatchBytes {
			if err := b.commit(how); err != nil {
				return err
			}
			b = c.meta.batch()
		}
	}
	return b.commit(how)
}

// queueSync queues a full segment to be synced in the background.
func (c *checkpointer) queueSync(p *partition, seg *segment) {
	c.mu.Lock()
	c.unsynced = append(c.unsynced, fullSegment{p: p, g: seg})
	c.mu.Unlock()
	c.wake.Wake()
}

// syncFullSegments syncs the queued segments, so that recovery never has to
// rescan them. If a file cannot be opened, the next call tries again. A failed
// fsync takes the partition offline instead.
func (c *checkpointer) syncFullSegments() {
	c.mu.Lock()
	list := c.unsynced
	c.unsynced = nil
	c.mu.Unlock()
	var requeued []fullSegment
	hasRequeued := map[*partition]bool{}
	for _, f := range list {
		// Requeue a segment whose sync must be retried. Also requeue the synced segments after it in
		// the same partition, so that syncedBelow, the offset below which its records are on disk, can
		// advance past them once the retry succeeds.
		if retry := c.syncFullSegment(&f); retry || f.synced && hasRequeued[f.p] {
			requeued, hasRequeued[f.p] = append(requeued, f), true
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unsynced = append(requeued, c.unsynced...)
}

// syncFullSegment syncs one segment, and reports whether that has to be
// retried.
func (c *checkpointer) syncFullSegment(f *fullSegment) (retry bool) {
	var err error
	if !f.synced {
		err = f.p.syncFiles(f.g)
		f.synced = err == nil
	}
	f.p.mu.Lock()
	// Do not advance past an unsynced segment: all records below syncedBelow must be
	// on disk.
	if f.synced && f.p.syncedBelow >= f.g.base {
		f.p.syncedBelow = max(f.p.syncedBelow, f.g.next)
	}
	// There is nothing to retry if the partition is offline, or the topic or segment has been deleted.
	obsolete := f.p.checkUsableLocked() != nil || f.p.belowStart(f.g) || errors.Is(err, errSegmentDeleted)
	f.p.mu.Unlock()
	if err == nil || obsolete {
		return false
	}
	if !f.logged {
		f.logged = true
		c.dir.log.Warn("cannot sync a full segment to disk; will retry", zap.String("file", f.g.name), errorField(err))
	}
	return true
}

// finish syncs all files, writes the final checkpoints and records a clean
// shutdown. The caller has stopped all other work. needsReplay says that the shared log has entries.
func (c *checkpointer) finish(topics []*topic, bootID func() string, needsReplay bool) error {
	c.syncFullSegments()
	var ps []*partition
	dirHasFiles := map[string]bool{}
	anyOffline := false
	for _, t := range topics {
		for _, p := range *t.partitions.Load() {
			anyOffline = anyOffline || p.failure != nil
			if p.unsynced || p.dirty {
				ps = append(ps, p)
				dirHasFiles[t.dir] = len(p.segments) > 0 || dirHasFiles[t.dir]
			}
		}
	}
	var work errgroup.Group
	work.SetLimit(16) // the file system can batch concurrent syncs
	for _, p := range ps {
		for _, seg := range p.segments {
			// Without storage.sync (c.syncWrites), sync each segment that has unsynced records. With
			// it, records become visible to readers once they are synced. A visibleSize below size
			// then means that an earlier sync could not open the file, and is still due.
			if p.checkUsable() == nil && (seg.next > p.syncedBelow && !c.syncWrites || seg.visibleSize < seg.size) {
				work.Go(func() error { return p.syncFile(seg) })
			}
		}
	}
	dirHasFiles[c.dir.fs.PathJoin(c.dir.path, topicsDir)] = true
	for dir, hasFiles := range dirHasFiles {
		if hasFiles && !c.syncWrites {
			work.Go(func() error { return syncDir(c.dir.fs, dir) })
		}
	}
	if err := work.Wait(); err != nil {
		// Leave the shutdown unclean, so that the next start checks for lost
		// records. The checkpoints are saved as not synced (false).
		return errors.Join(err, c.save(ps, false))
	}
	if err := c.save(ps, true); err != nil {
		return err
	}
	if anyOffline { // its files need recovery
		return c.meta.markSharedLog(c.meta.batch(), needsReplay)
	}
	// Record the clean shutdown, together with the operating system's boot ID.
	return c.meta.saveProcess(processRecord{Boot: bootID(), Clean: true}, needsReplay)
}
