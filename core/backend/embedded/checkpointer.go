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
	// checkpointInterval and checkpointBytes bound what a start after a crash
	// has to read again.
	checkpointInterval = 5 * time.Second
	checkpointBytes    = 64 << 20
)

// checkpointBatch is how large a batch of checkpoints grows before it is
// committed.
const checkpointBatch = 1 << 20

// checkpointer knows what appends have left to do: the partitions whose checkpoints are out of
// date, and the full segments that are not on the disk yet.
type checkpointer struct {
	dir        *dataDir
	meta       *meta
	files      *files
	wake       watch.Watcher // of the keeper
	syncWrites bool

	// saving is held from the making of a checkpoint until it is written. Who also
	// takes topicTable.committing or a partition's w takes saving first.
	saving sync.Mutex

	unsaved atomic.Int64 // bytes appended since the last checkpoint

	mu      sync.Mutex
	dirty   []*partition // changed since their last checkpoint
	sealing []fullSegment
}

// fullSegment is a segment that takes no more, on its way to the disk.
type fullSegment struct {
	p *partition
	g *segment
	// A segment that is synced still waits for earlier ones of its partition.
	synced, logged bool
}

// note puts a partition that was written to on the list; its w is held.
func (c *checkpointer) note(p *partition, bytes int64) {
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

func (c *checkpointer) takeDirty() []*partition {
	c.unsaved.Store(0)
	c.mu.Lock()
	defer c.mu.Unlock()
	dirty := c.dirty
	c.dirty = nil
	return dirty
}

// save writes down what has been learnt of partitions since the last
// time. The files being the truth, it may be lost. synced says that the files
// have reached the disk, and makes it durable.
func (c *checkpointer) save(ps []*partition, synced bool) error {
	c.saving.Lock()
	defer c.saving.Unlock()
	how := behind
	if synced {
		how = durable
	}
	b := c.meta.batch()
	for _, p := range ps {
		if p.save(b, synced); b.changes.Len() >= checkpointBatch {
			if err := b.commit(how); err != nil {
				return err
			}
			b = c.meta.batch()
		}
	}
	return b.commit(how)
}

// sealed takes over a segment that is full.
func (c *checkpointer) sealed(p *partition, g *segment) {
	c.mu.Lock()
	c.sealing = append(c.sealing, fullSegment{p: p, g: g})
	c.mu.Unlock()
	c.wake.Wake()
}

// settleFull brings full segments to the disk, so that no later start reads
// them again. After any error but a failed fsync, the next call tries again.
func (c *checkpointer) settleFull() {
	c.mu.Lock()
	list := c.sealing
	c.sealing = nil
	c.mu.Unlock()
	var again []fullSegment
	waiting := map[*partition]bool{}
	for _, f := range list {
		if retry := c.settleOne(&f); retry || f.synced && waiting[f.p] {
			again, waiting[f.p] = append(again, f), true
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sealing = append(again, c.sealing...)
}

// settleOne syncs a full segment, and reports whether that has to be tried again.
func (c *checkpointer) settleOne(f *fullSegment) (retry bool) {
	var err error
	if !f.synced {
		err = f.p.syncFiles(f.g)
		f.synced = err == nil
	}
	f.p.mu.Lock()
	// Only without a gap: durable says that all before it is there.
	if f.synced && f.p.durable >= f.g.base {
		f.p.durable = max(f.p.durable, f.g.next)
	}
	obsolete := f.p.gone || f.p.passed(f.g) || errors.Is(err, errGone)
	f.p.mu.Unlock()
	if err == nil || obsolete {
		return false
	}
	retry = !errors.Is(err, errFsync)
	if !retry || !f.logged {
		f.logged = true
		c.dir.log.Warn("cannot sync a full segment to disk", zap.String("file", f.g.name), zap.Bool("will_retry", retry), cause(err))
	}
	return retry
}

// settle brings everything to the disk and notes that the store was left in
// order. Nothing else runs any more.
func (c *checkpointer) settle(topics []*topic, bootID func() string) error {
	c.settleFull()
	var ps []*partition
	dirs := map[string]bool{}
	offline := false
	for _, t := range topics {
		for _, p := range *t.partitions.Load() {
			offline = offline || p.fault != nil
			if p.unsynced || p.dirty {
				ps = append(ps, p)
				dirs[t.dir] = len(p.segments) > 0 || dirs[t.dir]
			}
		}
	}
	var work errgroup.Group
	work.SetLimit(16) // syncs that run together share the file system's work
	for _, p := range ps {
		for _, g := range p.segments {
			// With storage.sync, a segment has invisible records if it could not be opened for its sync.
			if p.fault == nil && (g.next > p.durable && !c.syncWrites || g.visible < g.size) {
				work.Go(func() error { return c.files.sync(g) })
			}
		}
	}
	dirs[c.dir.fs.PathJoin(c.dir.path, topicsDir)] = true
	for dir, made := range dirs {
		if made && !c.syncWrites {
			work.Go(func() error { return syncDir(c.dir.fs, dir) })
		}
	}
	if err := work.Wait(); err != nil {
		// The next start finds out what has got lost, if anything.
		return errors.Join(err, c.save(ps, false))
	}
	if err := c.save(ps, true); err != nil || offline {
		return err // the files of an offline partition need recovery
	}
	return c.meta.noteRun(run{Boot: bootID(), Clean: true})
}
