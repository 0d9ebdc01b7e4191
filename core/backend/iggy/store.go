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
	"github.com/iggykafka/gateway/core/backend/iggy/internal/agreement"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/epochs"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/retention"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// Store is the backend.
type Store struct {
	*environment
	gateway *gateway // nil if this is the only active one
	epochs  epochs.Topics

	// Start sets these. They may be used once state is not stateNew. Among several gateways,
	// they are those of the member.
	journal   metastore.Journal
	meta      *metastore.Store
	clusterID string
	catalog   topicReader
	logs      *partition.Logs
	term      *fence.Term // nil without writer epochs, and if each partition has its own

	owner atomic.Pointer[owner]           // nil until the gateway holds the journal
	lost  atomic.Pointer[<-chan struct{}] // of the journal, once it is open

	state     atomic.Int32
	closeOnce sync.Once
}

// topicReader is a *catalog.Catalog or a *catalog.Mirror.
type topicReader interface {
	Topic(ctx context.Context, name string) (backend.Topic, error)
	TopicByID(context.Context, uuid.UUID) (backend.Topic, error)
	AllTopics(context.Context) ([]backend.Topic, error)
	Cached() []*catalog.Topic
	Recent(context.Context) ([]*catalog.Topic, error)
	Refresh(ctx context.Context, notBefore time.Time) error
	ReplicationFactor(uuid.UUID) (factor int16, perTopic bool)
	Sizes(context.Context, uuid.UUID) ([]int64, error)
	Usage(context.Context, *catalog.Topic) ([]retention.Usage, error)
	DeletableSegmentSize(*catalog.Topic) int64
}

// The states of a store. It serves requests only in stateUp, and only while it has the lease.
const (
	stateNew int32 = iota
	stateUp
	stateClosed
)

// errLeaseLost is what Options.OnLost receives.
var errLeaseLost = errors.New("iggy.internal_stream: the stream is lost: another gateway has taken it over, or its topics are missing or unreadable; if two gateways run, stop one or give each its own stream")

// lossError returns why a store has lost its lease. g may be nil.
func lossError(g *gateway) error {
	if g != nil {
		return context.Cause(g.alive)
	}
	return errLeaseLost
}

// New returns a store that does not connect until Start.
func New(cfg Config, configs Resolver, opts Options) *Store {
	cfg.Standby = cfg.Standby || opts.ScaleOut != nil
	s := &Store{environment: newEnvironment(cfg, configs, opts.withDefaults())}
	if opts.ScaleOut != nil {
		s.gateway = newGateway(s.environment, s.owner.Store)
	}
	return s
}

// Start connects, takes ownership of the internal stream and reads the topics. Its error is
// one line that names the cause and the remedy. With Config.Standby it waits, without limit,
// until the active gateway has stopped or failed. With Options.ScaleOut it waits until the gateway
// is a member, which takes a holder of the internal stream that has that option too.
func (s *Store) Start(ctx context.Context) error {
	if err := s.cfg.Validate(); err != nil {
		return err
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
		if conflict, ok := errors.AsType[agreement.Conflict](err); ok {
			return conflict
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
		s.tasks.Go(func(ctx context.Context) { s.checkServer(ctx, s.owner.Load()) })
	}
	return nil
}

func (s *Store) open(ctx context.Context) (err error) {
	if s.names, err = s.cfg.names(); err != nil {
		return err
	}
	s.gate = newGate(s.cfg, s.names, s.opts.Shared, s.log)
	if err := s.registerRole(); err != nil {
		return err
	}
	if err := s.connect(ctx); err != nil {
		return err
	}
	if s.gateway != nil {
		err = s.join(ctx)
	} else {
		err = s.takeOver(ctx)
	}
	if err != nil {
		return err
	}
	if err := s.registerMetrics(); err != nil {
		return fmt.Errorf("metrics of the Iggy backend: %w", err)
	}
	return nil
}

// join makes the store one of several active gateways.
func (s *Store) join(ctx context.Context) error {
	s.journal = leases{s.gateway.member.Journal(), s.gateway}
	if err := s.gateway.join(ctx); err != nil {
		return err
	}
	s.lost.Store(new(s.journal.Lost()))
	l := s.gateway.leader
	s.meta, s.clusterID, s.catalog, s.logs = l.meta, l.clusterID, l.topics, l.logs.Logs
	return nil
}

// takeOver makes the store the only active gateway.
func (s *Store) takeOver(ctx context.Context) (err error) {
	if s.journal, err = s.opts.openJournal(ctx, s.guard.Protect(s.server), s.journalOptions()); err != nil {
		return fmt.Errorf("iggy.internal_stream: %w", err)
	}
	s.lost.Store(new(s.journal.Lost()))
	if s.meta, err = metastore.Open(s.journal, s.opts.commitTimeout); err != nil {
		return s.journalError(err)
	}
	if own, ok := s.journal.(*journal.Journal); ok { // tests have others
		if err := retry(ctx, func() error { return s.gate.StoreHolder(ctx, own, own.Holder()) }); err != nil {
			return s.journalError(err)
		}
	}
	_, usedBefore := s.meta.Get(metastore.KeyCluster)
	if err := control.Retire(ctx, s.journal, s.log); err != nil {
		return s.journalError(err)
	}
	if err := retry(ctx, func() error { return catalog.Unpublish(ctx, s.meta) }); err != nil {
		return s.journalError(err)
	}
	if err := retry(ctx, func() (err error) { s.clusterID, err = s.meta.ClusterID(ctx); return err }); err != nil {
		return s.journalError(err)
	}
	if s.term, err = s.beginTerm(ctx, s.meta, s.clusterID); err != nil {
		return s.journalError(err)
	}
	return s.load(ctx, usedBefore)
}

// load builds the parts of the only active gateway and reads the topics. It begins a new leader
// epoch if the journal was used before.
func (s *Store) load(ctx context.Context, usedBefore bool) error {
	var newEpoch func(context.Context) (fence.Epoch, error)
	if s.term != nil {
		newEpoch = func(context.Context) (fence.Epoch, error) { return s.term.Next(), nil }
	}
	held := s.holderLease(s.meta)
	o := s.newOwner(held, s.meta, s.configs, newEpoch)
	deps := s.partitionDeps(held, s.meta, o.catalog)
	deps.Epochs, deps.Term, deps.ProducerIDs = &s.epochs, s.term, o.producerIDs
	s.catalog, s.logs = o.catalog, partition.New(s.partitionConfig(), deps)
	s.owner.Store(o)

	var topics []uuid.UUID
	if err := retry(ctx, func() (err error) { topics, err = o.catalog.Load(ctx, logsWithEpochs{s.logs, &s.epochs}); return err }); err != nil {
		return s.streamError(err)
	}
	if err := retry(ctx, func() error { return s.logs.RestoreSuspensions(ctx) }); err != nil || !usedBefore {
		return err
	}
	if err := retry(ctx, func() error { return s.epochs.Begin(ctx, s.meta, s.opts.Now(), topics) }); err != nil {
		return s.journalError(err)
	}
	return nil
}

// logsWithEpochs gives new topics their leader epoch along with their partitions.
type logsWithEpochs struct {
	*partition.Logs
	epochs *epochs.Topics
}

func (l logsWithEpochs) Update(topics []*catalog.Topic) {
	ids := make([]uuid.UUID, len(topics))
	for i, t := range topics {
		ids[i] = t.Info.ID
	}
	l.epochs.Set(ids)
	l.Logs.Update(topics)
}

// retry repeats an idempotent step of the start while it fails because the server is slow
// or unreachable. It gives up after 30 attempts, or when ctx ends.
func retry(ctx context.Context, step func() error) error {
	left := 30
	return backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}.Retry(ctx, func(err error) bool {
		left--
		return left > 0 && (driver.IsUnreachable(err) || errors.Is(err, backend.ErrOutcomeUnknown))
	}, step)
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
// all connections. One of several gateways first hands its partitions over. Calls in flight return backend.ErrUnavailable or backend.ErrOutcomeUnknown.
func (s *Store) Close() error {
	var err error
	s.closeOnce.Do(func() {
		if s.gateway != nil && s.state.Load() == stateUp {
			s.gateway.handOver()
		}
		if !s.state.CompareAndSwap(stateUp, stateClosed) {
			s.abort()
			return
		}
		disconnect := sync.OnceFunc(s.server.Close)
		defer disconnect()
		// A controller that has given up still releases the journal.
		if s.LeaseLost() && (s.gateway == nil || !s.gateway.controller.holds()) {
			disconnect() // No response counts any more, and a write in flight would wait for its own.
		}
		s.tasks.Stop()
		ctx, cancel := context.WithTimeout(context.Background(), s.cfg.RequestTimeout)
		defer cancel()
		s.logs.Checkpoint(ctx)
		if err = s.journal.Close(); s.LeaseLost() {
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
	if s.state.Load() != stateUp || s.LeaseLost() || s.gateway != nil && s.gateway.alive.Err() != nil {
		return backend.ErrUnavailable
	}
	return nil
}

// leading is serving for the calls whose result a successor would outdate.
func (s *Store) leading(ctx context.Context) error {
	if s.serving() != nil || s.cfg.Standby && s.journal.Current(ctx) != nil {
		return backend.ErrUnavailable
	}
	return nil
}

// owning is leading for the calls that only the holder of the journal serves.
func (s *Store) owning(ctx context.Context) (*owner, error) {
	if err := s.leading(ctx); err != nil {
		return nil, err
	}
	if o := s.owner.Load(); o != nil {
		return o, nil
	}
	return nil, backend.ErrNotController
}

// changeTopics makes a change in the owner's catalog, and returns when this gateway shows it.
func (s *Store) changeTopics(ctx context.Context, change func(*catalog.Catalog) error) error {
	o, err := s.owning(ctx)
	if err != nil {
		return err
	}
	if err = change(o.catalog); s.gateway != nil {
		_ = s.gateway.Sync(ctx) // the change is made, and shows a little later
	}
	return err
}

// watchLease stops serving when the lease is lost. Close still has to release everything.
func (s *Store) watchLease(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-s.journal.Lost():
		if s.gateway == nil { // otherwise the reason has been logged
			s.log.Error("the internal stream is lost, as the previous line explains; the gateway serves no more requests",
				zap.String("stream", s.cfg.InternalStream))
		}
		s.opts.OnLost(lossError(s.gateway))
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
	case s.LeaseLost():
		return lossError(s.gateway)
	case err != nil:
		return err
	case s.gateway != nil && s.gateway.announcing.Load():
		return errors.New("the controller has not listed the gateway yet; another one may advertise the same address")
	case s.gateway != nil && s.gateway.member.Unreachable() != nil:
		return s.gateway.member.Unreachable()
	case !s.server.Up() && s.cluster.Load() != nil:
		return fmt.Errorf("no connection to a quorum of the Iggy cluster at %s", s.cfg.Address)
	case !s.server.Up():
		return fmt.Errorf("the Iggy server at %s is unreachable", s.cfg.Address)
	}
	return nil
}
