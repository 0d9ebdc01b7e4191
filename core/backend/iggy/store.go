package iggy

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/agreement"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// Store is the Iggy backend. It is safe for concurrent use. It serves requests from the return of Start until Close, or
// until it loses its lease.
type Store struct {
	*environment
	mode mode
	// Start sets the parts. They may be used once state has left stateNew.
	parts
	// These implement optional capabilities of a backend.
	mirrors
	conditionalAppender
	reporter
	nodeReporter

	state     atomic.Int32 // stateNew, stateUp or stateClosed
	closeOnce sync.Once
}

// mode is what differs between the only active gateway (*lone) and one of several (*gateway).
type mode interface {
	// open waits for a lease, and then builds the parts. It sets environment.lost.
	open(context.Context) (parts, error)
	// failure returns why an open gateway has stopped serving for good, or nil. Every request calls it, so it must be
	// cheap.
	failure() error
	// ready returns why an open gateway cannot serve clients at the moment, or nil.
	ready() error
	// excluded returns why the other gateways do not let this one join, or nil.
	excluded() error
	// Sync returns when the parts show every change that the journal had at the time of the call.
	Sync(context.Context) error
	// reassign and unassign are Store.Reassign and Store.Unassign.
	reassign(ctx context.Context, leaders map[backend.Partition]int32) error
	unassign(ctx context.Context, partitions []backend.Partition) ([]backend.Partition, error)
	// acquiredJournal reports whether the gateway has ever had the journal's lease.
	acquiredJournal() bool
	// holdsJournal reports whether the gateway still has the journal's lease, so that close should release it.
	holdsJournal() bool
	// handOver moves the partitions to other gateways, before close.
	handOver()
	// close releases the leases, also after a failed open. The store's tasks have stopped.
	close() error
}

// parts are the components that serve requests. Among several gateways, they read from the member's cache.
type parts struct {
	meta      *metastore.Store
	clusterID string
	catalog   *catalog.Finder
	logs      *partition.Logs
	// refreshTotals brings the catalog up to date, including the sizes of its topics.
	refreshTotals func(context.Context) error
}

// The states of a store. It serves requests only in stateUp, and only while it has the lease.
const (
	stateNew int32 = iota
	stateUp
	stateClosed
)

// New returns a store that does not connect until Start.
func New(cfg Config, configs Resolver, opts Options) *Store {
	cfg.Standby = cfg.Standby || opts.ScaleOut != nil
	e := newEnvironment(cfg, configs, opts.withDefaults())
	s := &Store{environment: e, mode: &lone{environment: e}}
	if opts.ScaleOut != nil {
		s.mode = newGateway(e)
	}
	s.mirrors, s.reporter, s.conditionalAppender = newMirrors(s), reporter{s}, s.appendAt
	s.nodeReporter.store = s
	return s
}

// Start connects, takes ownership of the internal stream and reads the topics. Its error is one line that names the
// cause and the remedy.
//
// With Config.Standby, it waits without limit until the active gateway has stopped or failed. With Options.ScaleOut, it
// waits only until the gateway has joined the controller. The controller is the gateway that owns the internal stream,
// and must have that option too.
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
	s.tasks.Go(func(ctx context.Context) { s.logs.CheckpointEvery(ctx, s.opts.checkpointInterval) })
	s.log.Info("serving the topics of Iggy", zap.String("stream", s.names.DefaultStream()), zap.String("internal_stream", s.cfg.InternalStream),
		zap.String("protocol", string(s.server.Capabilities().Protocol)), zap.Int("topics", len(s.catalog.Cached())), zap.Duration("took", time.Since(began)))
	if s.opts.relay != nil {
		s.tasks.Go(func(ctx context.Context) { publishContact(ctx, s.environment, s.meta) })
	}
	if !s.opts.skipCleanup {
		s.startCleanup()
	}
	if !s.opts.skipChecks {
		s.tasks.Go(s.checkServer)
	}
	return nil
}

// open connects, waits for a lease, and builds the parts. While it waits, a standby relays its clients' connections to
// the active gateway.
func (s *Store) open(ctx context.Context) (err error) {
	if s.names, err = s.cfg.names(); err != nil {
		return err
	}
	s.gate = newGate(s.cfg, s.names, s.opts.Shared, s.log)
	if err := errors.Join(s.registerRole(), s.registerExclusion()); err != nil {
		return err
	}
	if err := s.connect(ctx); err != nil {
		return err
	}
	if err := s.monitorNodes(); err != nil {
		return err
	}
	stopRelaying := s.opts.relay.Follow(func() ([]byte, bool) { return activeContact(&s.follower) })
	s.parts, err = s.mode.open(ctx)
	stopRelaying()
	if err != nil {
		return err
	}
	// The gateway has just written its lease, and the journal's last write shows the server's time. An error is not
	// fatal: compaction and retention wait until a later attempt succeeds.
	_ = retry(ctx, func() error { return s.clock.Sync(ctx) })
	return s.registerMetrics()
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
	_ = s.mode.close()
	if s.server != nil {
		s.server.Close()
	}
}

// Close shuts down gracefully: it stores the log end offsets, releases the lease and closes
// all connections. One of several gateways first hands its partitions over. Calls in flight
// return backend.ErrUnavailable or backend.ErrOutcomeUnknown.
func (s *Store) Close() error {
	var err error
	s.closeOnce.Do(func() {
		if s.state.Load() == stateUp {
			s.mode.handOver()
		}
		if !s.state.CompareAndSwap(stateUp, stateClosed) {
			s.abort()
			return
		}
		disconnect := sync.OnceFunc(s.server.Close)
		defer disconnect()
		// After the loss of the lease, no response from Iggy counts any more. Disconnecting first ends the writes in
		// flight, which would otherwise delay the stop. But a controller that has given up for another reason still
		// holds the journal, and needs its connections to release it.
		if s.LeaseLost() && !s.mode.holdsJournal() {
			disconnect()
		}
		s.tasks.Stop()
		ctx, cancel := context.WithTimeout(context.Background(), s.cfg.RequestTimeout)
		defer cancel()
		s.logs.Checkpoint(ctx)
		err = s.mode.close()
		if s.LeaseLost() {
			err = nil // the loss has been reported, and explains any error
		}
	})
	if err != nil {
		return fmt.Errorf("close Iggy: %w", err)
	}
	return nil
}

// serving returns backend.ErrUnavailable before Start, after Close, and once the lease is lost.
func (s *Store) serving() error {
	if s.state.Load() != stateUp || s.mode.failure() != nil {
		return backend.ErrUnavailable
	}
	return nil
}

// leading is like serving, but also confirms the lease, for which it may wait. It is for calls whose result would be
// out of date if another gateway had taken over.
func (s *Store) leading(ctx context.Context) error {
	// Only with Config.Standby, which scale-out implies, is another gateway waiting to take over.
	if s.serving() != nil || s.cfg.Standby && s.meta.Current(ctx) != nil {
		return backend.ErrUnavailable
	}
	return nil
}

// owning is like leading, for calls that only the holder of the journal serves. On other gateways it returns
// backend.ErrNotController.
func (s *Store) owning(ctx context.Context) (*owner, error) {
	if err := s.leading(ctx); err != nil {
		return nil, err
	}
	if o := s.owner.Load(); o != nil {
		return o, nil
	}
	return nil, backend.ErrNotController
}

// changeTopics makes a change in the catalog of the journal's holder, which must be this gateway. Among several
// gateways, lookups read the member's cache, so it then waits until that shows the change.
func (s *Store) changeTopics(ctx context.Context, change func(*catalog.Catalog) error) error {
	o, err := s.owning(ctx)
	if err != nil {
		return err
	}
	err = change(o.catalog)
	_ = s.mode.Sync(ctx) // after an error, the change stands, and shows a little later
	return err
}

// watchLease waits for the loss of the lease, and then calls Options.OnLost. It releases nothing, so the program still
// has to call Close.
func (s *Store) watchLease(ctx context.Context) {
	if await(ctx, *s.lost.Load()) != nil {
		return
	}
	cause := s.mode.failure()
	if errors.Is(cause, errLeaseLost) { // the other causes have been logged already
		s.log.Error("the gateway has lost its lease on the internal stream, as the previous line explains, and serves no more requests",
			zap.String("stream", s.cfg.InternalStream))
	}
	s.opts.OnLost(cause)
}

// Healthy returns nil while the store serves requests, and the Iggy server responds and saves
// what it receives. It sends no request.
func (s *Store) Healthy(context.Context) error {
	switch err, unready, unserved := s.serving(), s.mode.ready(), s.journalFailure(); {
	case s.guard.Failed():
		return fmt.Errorf("the Iggy server at %s failed to write to its disk; free disk space and restart the Iggy server", s.cfg.Address)
	case unserved != nil: // it is the cause of a lost lease, and of a start that waits
		return unserved
	case s.state.Load() == stateNew:
		return s.notStarted()
	case s.LeaseLost():
		return s.mode.failure()
	case err != nil:
		return err
	case unready != nil:
		return unready
	case !s.server.Up() && s.cluster.Load() != nil:
		return fmt.Errorf("no connection to a quorum of the Iggy cluster at %s", s.cfg.Address)
	case !s.server.Up():
		return fmt.Errorf("the Iggy server at %s is unreachable", s.cfg.Address)
	}
	return nil
}
