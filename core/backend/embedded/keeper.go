package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"
)

const (
	// checkpointInterval and checkpointBytes bound what a start after a crash
	// has to read again.
	checkpointInterval = 5 * time.Second
	checkpointBytes    = 64 << 20
)

// keeper does what goes on behind the calls: checkpoints, bringing full
// segments to the disk, retention, and watching the free space.
type keeper struct {
	store *Store
	// wg counts the syncs that run.
	wg   sync.WaitGroup
	quit chan struct{}
	done chan struct{}
	// compact ends the compactor.
	compact context.CancelFunc
	kick    chan struct{} // capacity 1: do not wait for the clock

	unsaved atomic.Int64 // bytes appended since the last checkpoint
	told    atomic.Int64 // when an error of writing was last logged, s since the epoch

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

func (k *keeper) start(s *Store) {
	k.store = s
	k.quit, k.done, k.kick = make(chan struct{}), make(chan struct{}), make(chan struct{}, 1)
	k.look()
	for _, t := range s.byID {
		s.scheduleFlushes(t)
	}
	go k.run()
	ctx, cancel := context.WithCancel(context.Background())
	k.compact = cancel
	k.wg.Go(func() { (&compactor{store: s}).run(ctx) })
}

// stop ends the work and waits for it.
func (k *keeper) stop() {
	close(k.quit)
	k.compact()
	<-k.done
	k.wg.Wait()
}

func (k *keeper) run() {
	defer close(k.done)
	checkpoints := time.NewTicker(checkpointInterval)
	defer checkpoints.Stop()
	retention := time.NewTicker(k.store.cfg.RetentionInterval)
	defer retention.Stop()
	for {
		select {
		case <-k.quit:
			return
		case <-k.kick:
		case <-checkpoints.C:
		case <-retention.C:
			k.store.retain()
			continue
		}
		if k.look(); k.store.space.full.Load() {
			k.store.retain()
		}
		k.settleFull()
		err := k.store.checkpoint(k.takeDirty(), false)
		if err != nil && k.store.meta.failure() == nil { // else it has been said
			k.store.log.Warn("checkpoint failed; recovery at the next start will take longer", cause(err))
		}
	}
}

// note puts a partition that was written to on the list; its w is held.
func (k *keeper) note(p *partition, bytes int64) {
	p.unsynced = true
	if !p.dirty {
		p.dirty = true
		k.mu.Lock()
		k.dirty = append(k.dirty, p)
		k.mu.Unlock()
	}
	if k.unsaved.Add(bytes) >= checkpointBytes {
		k.hurry()
	}
}

func (k *keeper) hurry() {
	select {
	case k.kick <- struct{}{}:
	default:
	}
}

func (k *keeper) takeDirty() []*partition {
	k.unsaved.Store(0)
	k.mu.Lock()
	defer k.mu.Unlock()
	dirty := k.dirty
	k.dirty = nil
	return dirty
}

// sealed takes over a segment that is full.
func (k *keeper) sealed(p *partition, g *segment) {
	k.mu.Lock()
	k.sealing = append(k.sealing, fullSegment{p: p, g: g})
	k.mu.Unlock()
	k.hurry()
}

// settleFull brings full segments to the disk, so that no later start reads
// them again. After any error but a failed fsync, the next call tries again.
func (k *keeper) settleFull() {
	k.mu.Lock()
	list := k.sealing
	k.sealing = nil
	k.mu.Unlock()
	var again []fullSegment
	waiting := map[*partition]bool{}
	for _, f := range list {
		if retry := k.settleOne(&f); retry || f.synced && waiting[f.p] {
			again, waiting[f.p] = append(again, f), true
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.sealing = append(again, k.sealing...)
}

// settleOne syncs a full segment, and reports whether that has to be tried again.
func (k *keeper) settleOne(f *fullSegment) (retry bool) {
	var err error
	if !f.synced {
		if err = k.store.syncSegment(f.g); err == nil {
			err = k.store.syncTopicDir(f.p.topic.dir)
		}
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
		k.store.log.Warn("cannot sync a full segment to disk", zap.String("file", f.g.name), zap.Bool("will_retry", retry), cause(err))
	}
	return retry
}

// room returns an error when no records or partitions can be accepted.
func (k *keeper) room() error {
	if k.store.space.full.Load() {
		return k.store.space.below(roomNeeded)
	}
	return k.store.meta.failure()
}

// roomForMetadata returns an error when no commits, groups or entries can be
// accepted. They may use the reserve that records leave.
func (k *keeper) roomForMetadata() error {
	return cmp.Or(k.store.meta.failure(), k.store.space.forMetadata())
}

// hurryIfFull has retention applied and the free space measured now, if the disk is full.
func (s *Store) hurryIfFull() {
	if s.space.full.Load() {
		s.keeper.hurry()
	}
}

// look measures the free space, and sees whether the directory is still there:
// files that are open can be written to after they have been removed.
func (k *keeper) look() {
	if _, err := k.store.fs.Stat(k.store.fs.PathJoin(k.store.dir, lockFile)); errors.Is(err, fs.ErrNotExist) {
		k.store.meta.fail(fmt.Errorf("%s %w", k.store.cfg.Dir, errRemoved))
	}
	k.store.space.holdBallast(roomNeeded)
	k.store.space.measure()
}

// trouble hears of an error of the disk.
func (k *keeper) trouble(err error) {
	if vfs.IsNoSpaceError(err) {
		k.store.space.setFull(true)
		return
	}
	// Every append may fail: one line a minute.
	now, last := time.Now().Unix(), k.told.Load()
	if now-last >= 60 && k.told.CompareAndSwap(last, now) {
		k.store.log.Error("disk write failed; the operation was rejected", cause(err))
	}
}
