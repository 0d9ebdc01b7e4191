package iggy

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/epochs"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/failedreads"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/tasks"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// Store is the backend.
type Store struct {
	cfg     Config
	configs Resolver
	opts    Options
	log     *zap.Logger

	tasks       *tasks.Group
	guard       *diskguard.Guard
	failedReads *failedreads.Recorder
	epochs      epochs.Topics

	// Start sets these. They may be used once state is not stateNew.
	names       catalog.Names
	server      driver.Driver
	journal     metastore.Journal
	meta        *metastore.Store
	clusterID   string
	producerIDs *metastore.ProducerIDs
	groups      *metastore.Groups
	catalog     *catalog.Catalog
	cache       *batchcache.Cache
	logs        *partition.Logs
	term        *fence.Term // nil without writer epochs

	follower  journal.Follower
	lost      atomic.Pointer[<-chan struct{}] // of the journal, once it is open
	withdrawn context.Context
	withdraw  context.CancelFunc

	state     atomic.Int32
	leaseLost atomic.Bool
	cluster   atomic.Pointer[driver.Cluster] // nil unless the server is one
	closeOnce sync.Once
}

// The states of a store. It serves requests only in stateUp, and only while it has the lease.
const (
	stateNew int32 = iota
	stateUp
	stateClosed
)

// maxPrefetches limits the polls ahead of readers. They share the cache, so more would be smaller.
const maxPrefetches = 4

// errLeaseLost is what Options.OnLost receives.
var errLeaseLost = errors.New("iggy.internal_stream: the stream is lost: another gateway has taken it over, or its topics are missing or unreadable; if two gateways run, stop one or give each its own stream")

// New returns a store that does not connect until Start.
func New(cfg Config, configs Resolver, opts Options) *Store {
	opts = opts.withDefaults()
	s := &Store{cfg: cfg, configs: configs, opts: opts, log: opts.Log, tasks: tasks.New()}
	s.withdrawn, s.withdraw = context.WithCancel(context.Background())
	s.guard, s.failedReads = diskguard.New(s.log, s.tasks), failedreads.New(s.log)
	return s
}

// Start connects, takes ownership of the internal stream and reads the topics. Its error is
// one line that names the cause and the remedy. With Config.Standby it waits, without limit,
// until the active gateway has stopped or failed.
func (s *Store) Start(ctx context.Context) error {
	if err := s.cfg.Validate(); err != nil {
		return err
	}
	if s.opts.ScaleOut != nil {
		return errors.New("the Iggy backend does not support several active gateways")
	}
	began := time.Now()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.withdrawn, cancel)()
	if err := s.open(ctx); err != nil {
		s.abort()
		if s.withdrawn.Err() != nil {
			return ErrWithdrawn
		}
		if driver.Code(err) == ierror.UnauthorizedCode {
			return fmt.Errorf("%w; the gateway's user has to manage streams and topics, and to poll and send messages", err)
		}
		return err
	}
	s.state.Store(stateUp)
	s.tasks.Go(s.watchLease)
	if s.term != nil {
		s.tasks.Go(s.logs.FenceAll)
	}
	s.tasks.Go(func(ctx context.Context) { s.logs.CheckpointEvery(ctx, s.opts.checkpointInterval) })
	s.log.Info("serving the topics of Iggy", zap.String("stream", s.names.DefaultStream()), zap.String("internal_stream", s.cfg.InternalStream),
		zap.String("protocol", string(s.server.Capabilities().Protocol)), zap.Int("topics", len(s.catalog.Cached())), zap.Duration("took", time.Since(began)))
	if !s.opts.skipCleanup {
		s.startCleanup()
	}
	if !s.opts.skipChecks {
		s.tasks.Go(s.checkServer)
	}
	return nil
}

func (s *Store) open(ctx context.Context) (err error) {
	if s.names, err = s.cfg.names(); err != nil {
		return err
	}
	if err := s.registerRole(); err != nil {
		return err
	}
	if s.server, err = s.opts.dial(ctx, s.cfg, s.opts); err != nil {
		return err
	}
	s.server = s.failedReads.Watch(s.server)
	if err := s.server.Start(ctx); err != nil {
		return err
	}
	if cluster := s.server.Capabilities().Cluster; cluster != nil {
		s.cluster.Store(&cluster)
	}
	if err := retry(ctx, func() error { _, err := s.server.EnsureStream(ctx, s.names.DefaultStream()); return err }); err != nil {
		return fmt.Errorf("iggy.stream: %s: %w", s.names.DefaultStream(), err)
	}
	sends, _ := s.server.Capabilities().Peers.(driver.SendGate)
	s.journal, err = s.opts.openJournal(ctx, s.guard.Protect(s.server), journal.Options{
		Stream: s.cfg.InternalStream, Log: s.log, AcceptLoss: s.cfg.AcceptTruncation, Patience: s.opts.journalPatience,
		Unsaved: &s.guard.JournalUnsaved, Fsync: s.cfg.Durability == durabilityFsync,
		LeaseTime: s.timedLease(), Standby: s.cfg.Standby, Follower: &s.follower, Sends: sends,
	})
	if err != nil {
		return fmt.Errorf("iggy.internal_stream: %w", err)
	}
	s.lost.Store(new(s.journal.Lost()))
	if s.meta, err = metastore.Open(s.journal, s.opts.commitTimeout); err != nil {
		return s.journalError(err)
	}
	_, usedBefore := s.meta.Get(metastore.KeyCluster)
	if err := retry(ctx, func() (err error) { s.clusterID, err = s.meta.ClusterID(ctx); return err }); err != nil {
		return s.journalError(err)
	}
	if err := s.beginTerm(ctx); err != nil {
		return s.journalError(err)
	}
	s.assemble()
	if err := s.registerMetrics(); err != nil {
		return fmt.Errorf("metrics of the Iggy backend: %w", err)
	}
	return s.load(ctx, usedBefore)
}

// assemble builds the parts that depend on the server and the journal.
func (s *Store) assemble() {
	server, connections := s.leasedServer(), s.cfg.Connections
	s.catalog = catalog.New(catalog.Deps{
		Server: server, Meta: s.meta, Names: s.names, Configs: s.configs,
		Guard: s.guard, Tasks: s.tasks, Log: s.log, Durability: s.cfg.durability(), Term: s.term,
		Connections: connections.Send + connections.Poll + connections.Admin,
	})
	s.producerIDs = metastore.NewProducerIDs(s.meta)
	s.groups = metastore.NewGroups(s.meta, s.catalog, s.opts.maxJournalBytes)
	s.cache = batchcache.New(s.cfg.CacheBytes)
	s.logs = partition.New(partition.Config{
		SoleWriter: s.cfg.SoleWriter, AcceptTruncation: s.cfg.AcceptTruncation,
		SendBytes: s.cfg.SendBytes, MaxReplyBytes: s.cfg.MaxReplyBytes,
		Codec: s.cfg.codec(), ProducerCodec: s.cfg.FetchCompression == compressionProducer,
		PollInterval: s.cfg.PollInterval, Prefetches: min(s.cfg.Connections.Poll, maxPrefetches),
		RequestTimeout: s.cfg.RequestTimeout, ProducerExpiration: s.opts.ProducerExpiration,
	}, partition.Deps{
		Server: server, Catalog: s.catalog, Meta: s.meta, Cache: s.cache, Epochs: &s.epochs, Term: s.term,
		Guard: s.guard, Tasks: s.tasks, Log: s.log, Now: s.opts.Now, Generation: s.server.Generation, ProducerIDs: s.producerIDs,
		FailedReads: s.failedReads,
	})
}

// load reads the topics, and begins a new leader epoch if the journal was used before.
func (s *Store) load(ctx context.Context, usedBefore bool) error {
	var topics []uuid.UUID
	if err := retry(ctx, func() (err error) { topics, err = s.catalog.Load(ctx, s.logs); return err }); err != nil {
		return fmt.Errorf("iggy.stream: %s: %w", s.names.DefaultStream(), err)
	}
	if err := retry(ctx, func() error { return s.logs.RestoreSuspensions(ctx) }); err != nil || !usedBefore {
		return err
	}
	if err := retry(ctx, func() error { return s.epochs.Begin(ctx, s.meta, s.opts.Now(), topics) }); err != nil {
		return s.journalError(err)
	}
	return nil
}

func (s *Store) journalError(err error) error {
	return fmt.Errorf("iggy.internal_stream: %s: %w", s.cfg.InternalStream, err)
}

// retry repeats an idempotent step of the start while it fails because the server is slow
// or unreachable. It gives up after startTries, or when ctx ends.
func retry(ctx context.Context, step func() error) error {
	const startTries = 30
	for tries, backoff := 1, 20*time.Millisecond; ; tries, backoff = tries+1, min(2*backoff, time.Second) {
		err := step()
		if tries == startTries || !driver.IsUnreachable(err) && !errors.Is(err, backend.ErrOutcomeUnknown) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(backoff):
		}
	}
}

// abort releases whatever a failed start has opened.
func (s *Store) abort() {
	s.state.Store(stateClosed)
	s.tasks.Stop()
	if s.journal != nil {
		_ = s.journal.Close()
	}
	if s.server != nil {
		s.server.Close()
	}
}

// Close shuts down gracefully: it stores the log end offsets, releases the lease and closes
// all connections. Calls in flight return backend.ErrUnavailable or backend.ErrOutcomeUnknown.
func (s *Store) Close() error {
	var err error
	s.closeOnce.Do(func() {
		if !s.state.CompareAndSwap(stateUp, stateClosed) {
			s.abort()
			return
		}
		disconnect := sync.OnceFunc(s.server.Close)
		defer disconnect()
		lost := func() bool { return s.leaseLost.Load() || s.cfg.Standby && s.LeaseLost() }
		if lost() {
			disconnect() // No response counts any more, and a write in flight would wait for its own.
		}
		s.tasks.Stop()
		ctx, cancel := context.WithTimeout(context.Background(), s.cfg.RequestTimeout)
		defer cancel()
		s.logs.Checkpoint(ctx)
		if err = s.journal.Close(); lost() {
			err = nil // it has been reported
		}
	})
	if err != nil {
		return fmt.Errorf("close Iggy: %w", err)
	}
	return nil
}

// serving returns backend.ErrUnavailable before Start, after Close, and once the lease is lost.
func (s *Store) serving() error {
	if s.state.Load() != stateUp || s.leaseLost.Load() {
		return backend.ErrUnavailable
	}
	if s.cfg.Standby && s.journal.Current(s.tasks.Context()) != nil {
		return backend.ErrUnavailable
	}
	return nil
}

// watchLease stops serving when the lease is lost. Close still has to release everything.
func (s *Store) watchLease(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-s.journal.Lost():
		s.leaseLost.Store(true)
		s.log.Error("the internal stream is lost, as the previous line explains; the gateway serves no more requests",
			zap.String("stream", s.cfg.InternalStream))
		s.opts.OnLost(errLeaseLost)
	}
}

// Healthy returns nil while the store serves requests, and the Iggy server responds and saves
// what it receives. It sends no request.
func (s *Store) Healthy(context.Context) error {
	switch err := s.serving(); {
	case s.guard.Failed():
		return fmt.Errorf("the Iggy server at %s failed to write to its disk; free disk space and restart the Iggy server", s.cfg.Address)
	case s.state.Load() == stateNew:
		return s.notStarted()
	case s.leaseLost.Load():
		return errLeaseLost
	case err != nil:
		return err
	case !s.server.Up() && s.cluster.Load() != nil:
		return fmt.Errorf("no connection to a quorum of the Iggy cluster at %s", s.cfg.Address)
	case !s.server.Up():
		return fmt.Errorf("the Iggy server at %s is unreachable", s.cfg.Address)
	}
	return nil
}
