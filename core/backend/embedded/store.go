package embedded

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/internal/common/producerid"
	"github.com/iggykafka/gateway/internal/util/iolock"
)

// Store is the embedded backend. It opens and closes its components, such as the topic table and
// the offset store, and passes each call on to one of them.
type Store struct {
	cfg     Config
	configs Resolver
	opts    Options
	log     *zap.Logger
	conditionalAppender
	*reporter

	// After a disk error, the store reopens itself (reopen.go). The fields in this group survive a
	// reopen.
	dir          *dataDir
	identity     identity      // the cluster ID and the leader epoch
	producerID   atomic.Int64  // the last one that was assigned
	ranges       ranges        // counts the file descriptors that fetches hold for sendfile
	offsetBudget *offsetBudget // limits the total size of committed offsets
	recompressor recompressor  // limits how many batches are recompressed at a time
	keyLimit     int           // maximum number of record keys that a compaction pass indexes
	// sharedLogLimits say which appends go to the shared write-ahead log, and how large it may grow.
	sharedLogLimits sharedLogLimits
	// worthRereading is set if the last recovery has left a partition offline after an error that may pass.
	worthRereading atomic.Bool

	// A mirror is a read-only copy of another cluster's topic. The method AlterTopic can turn it
	// into an ordinary topic. The method WhileMirror runs a callback during which the topic must
	// remain a mirror. altering keeps the two from overlapping. It is taken before lifecycle.
	altering iolock.Mutex

	// lifecycle guards the fields below. Every call holds the read lock, so that Close and reopen,
	// which take the write lock, wait for the calls in flight.
	lifecycle sync.RWMutex
	components
	up bool // true between Start and Close, except during a reopen or after a failed one
	// reopenErr is why the store is not up after a failure.
	reopenErr error
	// stopSupervisor stops the goroutine that reopens the store after a disk error, and waits for it.
	stopSupervisor func()
}

var _ backend.Backend = (*Store)(nil)

// New returns a store that does nothing until Start.
func New(cfg Config, configs Resolver, opts Options) *Store {
	opts = opts.withDefaults()
	if cfg.Sync {
		// A volume can lose its unsynced pages without a reboot, so every unclean stop counts as a
		// power failure.
		opts.BootID = func() string { return "" }
	}
	s := &Store{
		cfg: cfg, configs: configs, opts: opts, log: opts.Log,
		dir:          newDataDir(opts.FS, cfg, opts.Log, opts.Now()),
		ranges:       ranges{log: opts.Log},
		offsetBudget: newOffsetBudget(maxOffsetsBytes),
		recompressor: make(recompressor, runtime.GOMAXPROCS(0)),
		keyLimit:     int(max(cfg.Compaction.Memory/compaction.BytesPerKey, 1)),

		sharedLogLimits: defaultSharedLogLimits,
	}
	s.conditionalAppender = s.appendAt
	s.reporter = &reporter{of: s}
	s.producerID.Store(producerid.Start())
	return s
}

// Start locks the data directory and recovers the store. If it fails, the data is unchanged, and
// the error is a single line that names the problem and its remedy.
func (s *Store) Start(ctx context.Context) error {
	if err := s.cfg.Validate(); err != nil {
		return err
	}
	began := time.Now()
	if err := s.open(ctx); err != nil {
		s.abandon()
		return err
	}
	s.maintainer.start() // starts the goroutine for background work, such as checkpoints
	s.log.Info("store opened", zap.String("dir", s.cfg.Dir), zap.Int("topics", len(s.topics.all())),
		zap.Duration("took", time.Since(began)))
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	s.up = true
	ctx, cancel := context.WithCancel(context.Background())
	var supervisor sync.WaitGroup
	supervisor.Go(func() { s.supervise(ctx) })
	s.stopSupervisor = func() { cancel(); supervisor.Wait() }
	return nil
}

// open locks the directory and runs recovery.
func (s *Store) open(ctx context.Context) error {
	if err := s.dir.acquire(); err != nil {
		return err
	}
	if err := s.recoverState(ctx); err != nil {
		return err
	}
	// On a full disk the store starts for reading, and reopens itself once there is space.
	if err := s.meta.failure(); err != nil && !vfs.IsNoSpaceError(err) {
		return s.dir.unusable(err)
	}
	return nil
}

// recoverState opens the metadata and reconciles it with the segment files.
func (s *Store) recoverState(ctx context.Context) error {
	m, err := s.metaOpener().open()
	if err != nil {
		return err
	}
	return s.load(ctx, m)
}

func (s *Store) metaOpener() metaOpener {
	return metaOpener{dataDir: s.dir, bootID: s.opts.BootID, sync: s.cfg.Sync, volatile: s.opts.Volatile}
}

// Close waits for in-flight calls, syncs all data and unlocks the directory.
// The store cannot be used afterwards.
func (s *Store) Close() error {
	s.lifecycle.RLock()
	stop := s.stopSupervisor
	s.lifecycle.RUnlock()
	if stop == nil {
		return nil
	}
	stop()
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	if s.stopSupervisor == nil {
		return nil
	}
	err := s.reopenErr
	if s.up {
		s.maintainer.stop()
		err = s.shutDown()
		_ = s.dir.fs.Remove(s.dir.fs.PathJoin(s.dir.path, probeFile)) // there may be none
		// The ballast file only reserves disk space, so that the next start works even on a full disk.
		s.dir.space.growBallastFile(0) // 0: no free space is held back from it
	}
	s.up, s.reopenErr, s.stopSupervisor = false, nil, nil
	if err := errors.Join(err, s.dir.lock.Close()); err != nil {
		return fmt.Errorf("close %s: %w", s.cfg.Dir, err)
	}
	return nil
}

// shutDown syncs and closes all files. The caller has stopped all other work.
func (s *Store) shutDown() error {
	needsReplay := !s.trimmer.finish()
	return errors.Join(s.checkpoints.finish(s.topics.all(), s.opts.BootID, needsReplay), s.files.closeAll(), s.meta.close())
}

// abandon closes and unlocks whatever a failed start has opened.
func (s *Store) abandon() {
	s.closeFiles()
	if s.dir.lock != nil {
		s.dir.lock.Close()
	}
}

// closeFiles closes what a failed recovery has opened.
func (s *Store) closeFiles() {
	if s.meta != nil {
		s.meta.abandon()
		s.files.closeAll()
		s.meta = nil
	}
}

// enter read-locks s.lifecycle for one call, or fails if the store is not up. On
// success the caller must call s.lifecycle.RUnlock. Calls must not nest.
func (s *Store) enter() error {
	s.lifecycle.RLock()
	if !s.up {
		s.lifecycle.RUnlock()
		return backend.ErrUnavailable
	}
	return nil
}

// enterPartition is like enter, but also looks up a partition.
func (s *Store) enterPartition(id backend.Partition) (*partition, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	p, err := s.topics.partition(id)
	if err != nil {
		s.lifecycle.RUnlock()
	}
	return p, err
}

// do runs f while the store is guaranteed to stay open, or fails if the store is not up.
func (s *Store) do(f func() error) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.lifecycle.RUnlock()
	return f()
}

// call is like Store.do, for a function that returns a value.
func call[T any](s *Store, f func() (T, error)) (zero T, _ error) {
	if err := s.enter(); err != nil {
		return zero, err
	}
	defer s.lifecycle.RUnlock()
	return f()
}

// onPartition is like call, but also looks up a partition and passes it to f.
func onPartition[T any](s *Store, id backend.Partition, f func(*partition) (T, error)) (zero T, _ error) {
	p, err := s.enterPartition(id)
	if err != nil {
		return zero, err
	}
	defer s.lifecycle.RUnlock()
	return f(p)
}

// readPartitionState looks up a partition, and calls read while holding partition.mu. It fails if
// the partition is deleted or offline.
func readPartitionState[T any](s *Store, id backend.Partition, read func(*partition) T) (T, error) {
	return onPartition(s, id, func(p *partition) (zero T, _ error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if err := p.checkUsableLocked(); err != nil {
			return zero, err
		}
		return read(p), nil
	})
}
