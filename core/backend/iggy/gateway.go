package iggy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/member"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// gateway is the life of a store among several active gateways. It joins as a member, and stands
// by for the journal meanwhile. leader is its member side, and controller its side as the holder
// of the journal.
type gateway struct {
	*environment
	peers      *peer.Node
	member     *member.Member
	leader     *leader
	controller *controller

	// alive ends when a lease is lost, or the gateway cannot continue for another reason.
	alive context.Context
	lose  context.CancelCauseFunc
	// rejoin ends with it, and tells the program to join again. An error of the start does not end it,
	// because the next start would fail too.
	rejoin     context.Context
	reportLoss context.CancelFunc

	announcing atomic.Bool
	announced  chan struct{}
	leaving    atomic.Bool

	mu          sync.Mutex
	onPromotion []func(context.Context) error
	onEntries   map[string][]func()
}

var _ scaleout.Roles = (*gateway)(nil)

// newGateway returns a gateway that has not joined.
func newGateway(e *environment) *gateway {
	opts := e.opts.ScaleOut
	g := &gateway{environment: e, peers: opts.Peers, announced: make(chan struct{}), onEntries: map[string][]func(){}}
	g.alive, g.lose = context.WithCancelCause(context.Background())
	g.rejoin, g.reportLoss = context.WithCancel(context.Background())
	g.member = member.New(member.Config{NodeID: opts.NodeID, LeaseTime: e.cfg.leaseTime(), Incarnation: e.id},
		member.Deps{Peers: g.peers, Follower: &e.follower, Log: e.log, Changed: g.changed, Connections: e.connections})
	g.leader = newLeader(e, g.member, g.refreshTopics)
	g.controller = newController(e, g.member)
	return g
}

// open returns when the gateway is a member, and has the controller's current topics.
func (g *gateway) open(ctx context.Context) (parts, error) {
	ctx, cancel := g.whileAlive(ctx)
	defer cancel()
	refreshCall.Handle(g.peers, g.controller.refreshTopics)
	drainCall.Handle(g.peers, g.drain)
	settleCall.Handle(g.peers, g.settle)
	g.tasks.Go(func(ctx context.Context) {
		if err := g.standBy(ctx); ctx.Err() == nil {
			g.fail(err)
		}
	})
	g.tasks.Go(func(ctx context.Context) {
		if await(ctx, g.member.Journal().Lost()) == nil { // it includes the journal's lease
			g.lose(errMembershipLost)
			g.reportLoss()
		}
	})
	err := g.member.Join(ctx, g.former)
	if err == nil {
		err = g.compareSettings(ctx)
	}
	if err == nil {
		err = g.leader.start(ctx)
	}
	if err != nil {
		return parts{}, cmp.Or(g.failure(), err)
	}
	g.lost.Store(new(g.rejoin.Done()))
	l := g.leader
	return parts{l.meta, l.clusterID, l.topics.Reader, l.logs.Logs, l.topics.RefreshTotals}, nil
}

func (g *gateway) failure() error {
	if g.alive.Err() == nil { // unlike Cause, it takes no lock
		return nil
	}
	return context.Cause(g.alive)
}

func (g *gateway) ready() error {
	if g.announcing.Load() {
		return errors.New("the controller has not listed the gateway yet; another one may advertise the same address")
	}
	return g.member.Unreachable()
}

func (g *gateway) excluded() error {
	if g.controller.acquired() { // it joins itself, which only Iggy can delay
		return nil
	}
	return g.member.Excluded()
}

func (g *gateway) reassign(ctx context.Context, leaders map[backend.Partition]int32) error {
	return g.member.Pin(ctx, leaders)
}

func (g *gateway) unassign(ctx context.Context, partitions []backend.Partition) ([]backend.Partition, error) {
	return g.member.Unpin(ctx, partitions)
}

func (g *gateway) acquiredJournal() bool { return g.controller.acquired() }

func (g *gateway) holdsJournal() bool { return g.controller.holds() }

// compareSettings checks a member that has joined against its controller, which is running then.
func (g *gateway) compareSettings(ctx context.Context) error {
	cache := g.member.Journal()
	holder, _, _ := g.follower.Holder()
	if err := g.gate.Admit(cache, holder); err != nil {
		return err
	}
	_ = g.gate.StoreMember(ctx, cache, g.opts.ScaleOut.NodeID, g.id) // only doctor reads them
	return nil
}

var errMembershipLost = fmt.Errorf("%w: the gateway's lease has ended", backend.ErrUnavailable)

// whileAlive returns a context that also ends with the gateway's leases, and with the store.
func (g *gateway) whileAlive(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	lost := context.AfterFunc(g.alive, func() { cancel(errMembershipLost) })
	stopped := context.AfterFunc(g.tasks.Context(), func() { cancel(backend.ErrUnavailable) })
	return ctx, func() {
		lost()
		stopped()
		cancel(nil)
	}
}

// fail gives the leases up. The program then closes the store.
func (g *gateway) fail(cause error) {
	explained := g.alive.Err() != nil || tasks.Closed(g.member.Journal().Lost())
	if !explained && tasks.Closed(g.announced) { // before that, Start or Announce returns it
		g.log.Error("the gateway cannot continue", zap.Error(cause))
	}
	g.lose(cause)
}

// standBy waits for the journal, and then is the controller. It returns why it cannot continue.
func (g *gateway) standBy(ctx context.Context) error {
	ctx, cancel := g.whileAlive(ctx)
	defer cancel()
	if err := g.controller.acquire(ctx); err != nil {
		return err
	}
	if err := g.controller.start(ctx); err != nil {
		return err
	}
	if err := await(ctx, g.announced); err != nil {
		return err
	}
	if err := g.startCoordinators(ctx); err != nil {
		return fmt.Errorf("become the controller: %w", err)
	}
	<-ctx.Done()
	return context.Cause(ctx)
}

// startCoordinators runs the OnPromotion callbacks, and has the gateway named as the controller.
func (g *gateway) startCoordinators(ctx context.Context) error {
	if err := retry(ctx, func() error { return g.member.Sync(ctx) }); err != nil {
		return err
	}
	g.mu.Lock()
	callbacks := slices.Clone(g.onPromotion)
	g.mu.Unlock()
	for _, start := range callbacks {
		if g.leaving.Load() { // the program is stopping them. The gateway only lets partitions move.
			return nil
		}
		if err := start(ctx); err != nil {
			return err
		}
	}
	return g.controller.becomeReady(ctx)
}

// changed is member.Deps.Changed.
func (g *gateway) changed(keys []string) {
	if err := g.leader.apply(keys); err != nil {
		g.fail(err)
	}
	kinds := map[string]bool{}
	for _, key := range keys {
		if kind, ok := metastore.EntryKind(key); ok {
			kinds[kind] = true
		}
	}
	var callbacks []func()
	g.mu.Lock()
	for kind, registered := range g.onEntries {
		if keys == nil || kinds[kind] {
			callbacks = append(callbacks, registered...)
		}
	}
	g.mu.Unlock()
	for _, changed := range callbacks {
		changed()
	}
}

// refreshTopics is catalog.SubscriberDeps.Refresh.
func (g *gateway) refreshTopics(ctx context.Context, withTotals bool) (catalog.Statistics, error) {
	ctx, cancel := context.WithTimeout(ctx, min(g.cfg.RequestTimeout, g.cfg.leaseTime()))
	defer cancel()
	_, address, _ := g.follower.Holder()
	if g.controller.acquired() {
		address = g.peers.Address()
	} else if address == "" {
		return catalog.Statistics{}, fmt.Errorf("%w: there is no controller", backend.ErrUnavailable)
	}
	ctx, stop := g.member.WhileControllerResponds(ctx)
	defer stop()
	statistics, err := refreshCall.Call(ctx, g.peers, address, refreshRequest{withTotals})
	if err == nil {
		err = g.member.Sync(ctx)
	}
	return statistics, unavailable(err)
}

// drain handles drainCall.
func (g *gateway) drain(ctx context.Context, topic uuid.UUID) (peer.Empty, error) {
	if !g.leader.started() {
		return peer.Empty{}, backend.ErrUnavailable
	}
	if err := g.member.Sync(ctx); err != nil {
		return peer.Empty{}, err
	}
	return peer.Empty{}, g.leader.logs.Drain(ctx, topic)
}

// Membership implements scaleout.Roles. It names this gateway as the controller only while that holds
// the journal, or waits for a confirmation. The journal may still name a former process with the same node ID.
func (g *gateway) Membership() backend.Membership {
	m := g.leader.currentView().Membership()
	if m.Controller == m.Self && (g.alive.Err() != nil || !g.controller.inOffice()) {
		m.Controller = backend.NoGateway
	}
	return m
}

// Coordinating implements scaleout.Roles.
func (g *gateway) Coordinating() bool { return g.isController() && g.controller.holds() }

// AwaitCoordinating implements scaleout.Roles.
func (g *gateway) AwaitCoordinating(ctx context.Context) bool {
	return g.isController() && g.controller.journal.Load().Current(ctx) == nil
}

func (g *gateway) isController() bool {
	m := g.Membership()
	return m.Controller == m.Self
}

// Leader implements scaleout.Roles.
func (g *gateway) Leader(p backend.Partition) backend.Leader { return g.leader.currentView().Leader(p) }

// Allowance implements scaleout.Roles.
func (g *gateway) Allowance() time.Duration {
	return lease.Allowance(journal.SlowWrite(g.member.Journal()))
}

// PeerAddress implements scaleout.Roles.
func (g *gateway) PeerAddress(node int32) string { return g.leader.currentView().PeerAddress(node) }

// Sync implements scaleout.Roles.
func (g *gateway) Sync(ctx context.Context) error { return g.member.Sync(ctx) }

// Announce implements scaleout.Roles. On the holder of the journal it also waits for the coordinators.
func (g *gateway) Announce(ctx context.Context, endpoints []backend.Endpoint) error {
	ctx, cancel := g.whileAlive(ctx)
	defer cancel()
	defer context.AfterFunc(g.withdrawn, cancel)()
	g.announcing.Store(true)
	err := g.member.Announce(ctx, endpoints)
	if err == nil {
		g.announcing.Store(false)
		close(g.announced)
		if g.controller.acquired() {
			err = await(ctx, g.controller.ready)
		}
	}
	switch {
	case err == nil:
		context.AfterFunc(g.alive, g.reportLoss)
	case g.withdrawn.Err() != nil:
		return ErrWithdrawn
	case g.alive.Err() != nil:
		return context.Cause(g.alive)
	}
	return err
}

// Leave implements scaleout.Roles.
func (g *gateway) Leave(ctx context.Context) error {
	g.leaving.Store(true)
	if !tasks.Closed(g.announced) {
		return nil
	}
	ctx, cancel := g.whileAlive(ctx)
	defer cancel()
	return g.member.Leave(ctx)
}

// OnPromotion implements scaleout.Roles.
func (g *gateway) OnPromotion(start func(context.Context) error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.onPromotion = append(g.onPromotion, start)
}

// OnRelease implements scaleout.Roles.
func (g *gateway) OnRelease(release func(context.Context, []backend.Partition)) {
	g.leader.onRelease(release)
}

// OnEntries implements scaleout.Roles.
func (g *gateway) OnEntries(kind string, changed func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.onEntries[kind] = append(g.onEntries[kind], changed)
}

// handOver is Leave for a program that closes the store without it.
func (g *gateway) handOver() {
	if g.leaving.Load() || g.alive.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), min(g.cfg.RequestTimeout, g.cfg.leaseTime()))
	defer cancel()
	if err := g.Leave(ctx); err != nil {
		g.log.Warn("the gateway stops before it has handed all partitions over", zap.Error(err))
	}
}

// close ends the member's lease, and then releases the journal.
func (g *gateway) close() error {
	g.member.Close(context.Background())
	return g.controller.close()
}
