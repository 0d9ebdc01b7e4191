package embedded

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/durability"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/producers"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/state"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/topics"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/internal/storage/leaderepoch"
	"github.com/iggykafka/gateway/internal/storage/recompress"
	"github.com/iggykafka/gateway/internal/storage/sizelimit"
	"github.com/iggykafka/gateway/internal/transactions/producerid"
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
	dir          *volume.Dir
	identity     topics.Identity // the cluster ID and the leader epoch
	producerID   atomic.Int64    // the last one that was assigned
	ranges       *segment.Ranges // counts the file descriptors that fetches hold for sendfile
	offsetBudget *state.Budget   // limits the total size of committed offsets
	recompressor *recompress.Converter
	keyLimit     int // maximum number of record keys in each table of a compaction pass
	sizeLimit    sizelimit.Limit
	limitReport  *cleaner.LimitReport
	// producerLimit is the number of producers' keys that all partitions together keep in memory.
	producerLimit int
	// sharedLogLimits say which appends go to the shared write-ahead log, and how large it may grow.
	sharedLogLimits  durability.Limits
	sharedLogFailure durability.LastFailure
	// worthRereading is set if the last recovery has left a partition offline after an error that may be temporary.
	// supervise then reopens the store to try again.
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
	cfg.Sync = cfg.Sync && !opts.Volatile // a store in memory has nothing to sync
	if cfg.Sync {
		// A volume can lose its unsynced pages without a reboot, so every unclean stop counts as a
		// power failure.
		opts.BootID = func() string { return "" }
	}
	s := &Store{
		cfg: cfg, configs: configs, opts: opts, log: opts.Log,
		dir:          volume.New(opts.FS, cfg.Dir, opts.Log, opts.Now()),
		ranges:       segment.NewRanges(opts.Log),
		offsetBudget: state.NewBudget(state.MaxOffsetsBytes),
		recompressor: recompress.New(),
		keyLimit:     int(max(cfg.Compaction.Memory/compaction.BytesPerKey, 1)),

		producerLimit:   producers.MaxLoaded,
		sharedLogLimits: durability.DefaultLimits,
	}
	s.sizeLimit, _ = sizelimit.Parse(cfg.SizeLimit) // Start reports the error
	s.limitReport = cleaner.NewLimitReport(opts.Log)
	s.dir.MustExist = cfg.MustExist
	s.conditionalAppender = s.appendAt
	s.reporter = &reporter{of: s}
	s.identity.Propose(opts.ClusterID)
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
	leaderepoch.WarnIfAhead(s.log, s.identity.Epoch(), s.opts.Now())
	s.maintainer.start() // starts the goroutine for background work, such as checkpoints
	s.log.Info("store opened", zap.String("dir", s.cfg.Dir), zap.Int("topics", len(s.topics.All())),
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
	if err := s.dir.Acquire(); err != nil {
		return err
	}
	if err := s.recoverState(ctx); err != nil {
		return err
	}
	// On a full disk the store starts for reading, and reopens itself once there is space.
	if err := s.meta.Failure(); err != nil && !volume.IsNoSpace(err) {
		return s.dir.Unusable(err)
	}
	return nil
}

// recoverState opens the metadata and reconciles it with the segment files.
func (s *Store) recoverState(ctx context.Context) error {
	m, err := s.metaOpener().Open()
	if err != nil {
		return err
	}
	return s.load(ctx, m)
}

func (s *Store) metaOpener() kv.Opener {
	access := kv.WriteUnsynced
	switch {
	case s.opts.Volatile:
		access = kv.Volatile
	case s.cfg.Sync:
		access = kv.WriteSynced
	}
	return kv.Opener{Dir: s.dir, BootID: s.opts.BootID, Access: access}
}

// Close waits for in-flight calls, syncs all data and unlocks the directory.
// The store cannot be used afterwards. Close fails if a sync has failed, unless the store has reopened since.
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
		if err == nil {
			err = s.dir.Health.SyncErr() // the shutdown skips the partitions that a failed sync has taken offline
		}
		_ = s.dir.FS.Remove(s.dir.Join(volume.ProbeFile)) // there may be none
		// The ballast file only reserves disk space, so that the next start works even on a full disk.
		s.dir.Space.GrowBallastFile(0) // 0: no free space is held back from it
	}
	s.up = false
	s.reopenErr = nil
	s.stopSupervisor = nil
	if err := errors.Join(err, s.dir.Release()); err != nil {
		return fmt.Errorf("close %s: %w", s.cfg.Dir, err)
	}
	return nil
}

// shutDown syncs and closes all files. The caller has stopped all other work.
func (s *Store) shutDown() error {
	s.shared.Finish()
	return errors.Join(s.checkpoints.Finish(s.topics.All(), s.opts.BootID), s.files.CloseAll(), s.meta.Close())
}

// abandon closes and unlocks whatever a failed start has opened.
func (s *Store) abandon() {
	s.closeFiles()
	_ = s.dir.Release() // the lock file has no data to lose
}

// closeFiles closes what a failed recovery has opened.
func (s *Store) closeFiles() {
	if s.meta != nil {
		s.meta.Abandon()
		s.files.CloseAll()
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
func (s *Store) enterPartition(id backend.Partition) (*partition.Log, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	p, err := s.topics.Partition(id)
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
func onPartition[T any](s *Store, id backend.Partition, f func(*partition.Log) (T, error)) (zero T, _ error) {
	p, err := s.enterPartition(id)
	if err != nil {
		return zero, err
	}
	defer s.lifecycle.RUnlock()
	return f(p)
}
