// Package member is the part that each of several active gateways runs in order to work with the controller, which is
// the gateway that holds the journal. A member keeps a lease from the controller, keeps a cache of the journal, and
// learns from that cache which partitions it leads. It sends its own changes of the journal to the controller. Package
// control describes the protocol, and package lease the leases.
//
// # Terms
//
//   - An "incarnation" is one Member, with a random ID. Once its lease has ended, it never serves again. The gateway
//     then has to join as a new incarnation.
//   - A member is "promoted" when its own gateway acquires the journal, and so becomes the controller.
//   - The "follower" reads the journal directly from Iggy, as a standby does. The member uses it to find the
//     controller, and to check on its lease while there is none. Requests read only the cache.
//   - A "position" counts one controller's commits. A member waits until its cache has reached the position in a
//     response, so it reads its own writes.
//   - An "ordered call" is a call that changes the journal, and that has a sequence number. The controller refuses it
//     if it has already accepted a later one.
package member

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	leases "github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/storage/format"
	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// A member's lease lasts leaseFactor times Config.LeaseTime, so that it outlasts a failover of the controller.
	leaseFactor = 2
	// retryInterval is the time between two attempts to reach the controller.
	retryInterval = 50 * time.Millisecond
	// controllerWait is how long a call that is not retried waits for a controller.
	controllerWait = time.Second
)

// Config describes the gateway.
type Config struct {
	NodeID int32
	// LeaseTime is iggy.lease_time, the duration of the journal's lease.
	LeaseTime time.Duration
	// Incarnation is a new random ID, which is also the gateway's journal.Options.ID.
	Incarnation uuid.UUID
	// Election lets the member keep its lease through an election in Iggy. It may be nil.
	Election leases.Election
}

// Deps is what a Member uses.
type Deps struct {
	Peers *peer.Node
	// Follower reads the journal from Iggy. It is part of the gateway's own attempt to acquire the journal.
	Follower Follower
	Log      *zap.Logger
	// Connections returns the gateway's connections to Iggy, as the server lists them. It may be nil.
	Connections func() []string
	// ReachableNodes returns how many nodes of an Iggy cluster respond to the gateway. It may be nil.
	ReachableNodes func() int
	// Changed is called with the changed keys after the cache and View show the changes. keys is nil after a snapshot.
	// Calls do not overlap, and Commit and Sync return only after the call for their changes. It must not block.
	Changed func(keys []string)
}

// Member is one incarnation of a gateway among several active ones. It is safe for concurrent use.
type Member struct {
	cfg       Config
	log       *zap.Logger
	tasks     *tasks.Group
	lease     *lease
	cache     *cache
	client    *client
	writer    *writer
	failures  failures   // logs why the member gets no lease
	exclusion *exclusion // notices that it cannot join
	watch     *controllerWatch
	// connections and reachableNodes are those of Deps.
	connections    func() []string
	reachableNodes func() int
}

// New returns a new incarnation, which does nothing before Join or Promote.
func New(cfg Config, deps Deps) *Member {
	self := protocol.Header{Node: cfg.NodeID, Incarnation: cfg.Incarnation}
	m := &Member{
		cfg: cfg, log: deps.Log, tasks: tasks.New(),
		lease: newLease(leaseFactor*cfg.LeaseTime, leases.Grace(cfg.LeaseTime), deps.Log),
		cache: newCache(self, deps.Changed),
	}
	m.client = &client{
		self: self, peers: deps.Peers, timeout: cfg.LeaseTime, lease: m.lease, cache: m.cache,
		locator: &locator{follower: deps.Follower, maxLag: cfg.LeaseTime},
	}
	m.lease.election = cfg.Election
	m.watch = &controllerWatch{client: m.client}
	m.writer, m.connections, m.reachableNodes = newWriter(m.client), deps.Connections, deps.ReachableNodes
	m.failures = failures{log: deps.Log, interval: cfg.LeaseTime / 2}
	m.exclusion = &exclusion{leaseTime: cfg.LeaseTime}
	protocol.Probe.Handle(deps.Peers, m.probe)
	return m
}

// Journal returns the member's access to the journal:
//
//   - Reads are served from the cache.
//   - Current checks the member's lease, and may wait for a confirmation. Lost is closed when the lease has ended.
//   - Commits go to the controller. Of the partitions' keys, they may change only those of partitions that the member
//     leads.
//   - Amend is atomic only with respect to this member's other changes.
func (m *Member) Journal() metastore.Journal { return cachedJournal{m.cache, m.lease, m.writer} }

// View returns the members and assignments. It is the same pointer until one of them changes.
func (m *Member) View() *View { return m.cache.state.Load().view }

// Join waits until there is a controller, which may be this gateway. It then gets a lease and loads the cache, and
// keeps both up to date in the background. Call it once. It retries until ctx ends, except after errors that a retry
// cannot cure, such as protocol.ErrDuplicate, peer.ErrSecret, or a value that this release cannot read.
func (m *Member) Join(ctx context.Context, former leases.Predecessors) error {
	m.tasks.Go(m.client.locator.run)
	for waiting := false; ; {
		to, began := m.client.locator.current(), time.Now()
		err := m.tryJoin(ctx, to, former)
		if err == nil {
			m.failures.report(nil)
			m.exclusion.reset()
			break
		}
		if errors.Is(err, protocol.ErrNodeBusy) && !waiting {
			waiting = true
			m.log.Info("waiting until the lease of an earlier gateway with this node_id has expired", zap.Int32("node_id", m.cfg.NodeID))
		}
		if errors.Is(err, peer.ErrSecret) || !retriable(err) {
			return fmt.Errorf("join the other gateways: %w", err)
		}
		// Waiting for a controller, or for an earlier gateway's lease to expire, is as normal as a standby's wait.
		if errors.Is(err, errNoController) || errors.Is(err, protocol.ErrNodeBusy) {
			m.exclusion.reset()
		} else {
			m.failures.report(err)
			m.exclusion.failed(to, began, err)
		}
		if cause := m.client.pause(ctx); cause != nil {
			return fmt.Errorf("join the other gateways: %w; last attempt: %v", cause, err)
		}
	}
	m.tasks.Go(m.writer.run)
	m.tasks.Go(m.follow)
	m.tasks.Go(m.keepLease)
	m.tasks.Go(m.watch.run)
	m.tasks.Go((&accessWatch{lease: m.lease, cache: m.cache, follower: m.client.locator.follower}).run)
	return nil
}

// tryJoin makes one attempt to get a lease from a controller, and to load the cache from it. to may be nil.
func (m *Member) tryJoin(ctx context.Context, to *controller, former leases.Predecessors) error {
	if to == nil || !m.client.locator.following() {
		return errNoController
	}
	header, requested := m.writer.next(to), time.Now()
	_, err := send(ctx, m.client, to, protocol.Join, protocol.JoinRequest{
		Header: header, Address: m.client.peers.Address(), Lease: m.lease.duration, Grace: m.lease.grace, Predecessors: former,
		JournalVersion: format.JournalRecord.Latest,
	})
	if err == nil {
		err = m.loadSnapshot(ctx, to)
	}
	if err != nil {
		return err
	}
	return m.lease.begin(requested)
}

// Promote must be called when the gateway has acquired the journal, before control.Start. It may be called before,
// during or after Join. From then on, the journal's lease is the member's only lease, and all calls go to the gateway's
// own controller.
func (m *Member) Promote(own metastore.Journal) {
	if m.lease.begun() && !m.listedIn(own) { // it has been revoked or removed, so its partitions may have moved
		m.lease.end(protocol.ErrNotMember)
	}
	m.lease.promote(own)
	m.client.locator.promote(m.cfg.Incarnation, m.client.peers.Address())
	m.tasks.Go(func(ctx context.Context) {
		select {
		case <-own.Lost():
			m.lease.end(errJournalLost)
		case <-ctx.Done():
		}
	})
}

// Announce lists the gateway as a broker, and lets it take partitions. Like Released, RaiseEpoch
// and Leave, it tries until ctx or the lease ends, and View shows the result when it returns.
func (m *Member) Announce(ctx context.Context, endpoints []backend.Endpoint) error {
	endpoints = slices.Clone(endpoints)
	return callUntilApplied(ctx, m.writer, protocol.Announce, func(h protocol.Header) protocol.AnnounceRequest {
		return protocol.AnnounceRequest{Header: h, Endpoints: endpoints}
	})
}

// Released tells the controller that the member has stopped serving partitions that it was asked to release. It ignores
// those that View does not show as releasing. Once it has returned, no earlier commit of this member can still reach
// the journal.
func (m *Member) Released(ctx context.Context, partitions []backend.Partition) error {
	view := m.View()
	for batch := range slices.Chunk(partitions, metastore.MaxChanges) {
		terms := map[backend.Partition]uint32{}
		for _, p := range batch {
			if a, own := view.own(p); own && a.Releasing {
				terms[p] = a.Term
			}
		}
		if err := m.changePartitions(ctx, protocol.Released, terms, 0); err != nil {
			return err
		}
	}
	return nil
}

// RaiseEpoch gives one of the member's partitions a leader epoch that exceeds both its present one and above. The
// partition keeps its leader and its term.
func (m *Member) RaiseEpoch(ctx context.Context, p backend.Partition, above int32) error {
	a, ok := m.View().own(p)
	if !ok {
		return backend.ErrNotLeader
	}
	return m.changePartitions(ctx, protocol.RaiseEpoch, map[backend.Partition]uint32{p: a.Term}, above)
}

// changePartitions calls Released or RaiseEpoch for the partitions that the member leads in the given terms.
// Only RaiseEpoch uses above.
func (m *Member) changePartitions(ctx context.Context, method peer.Method[protocol.PartitionsRequest, protocol.Position], terms map[backend.Partition]uint32, above int32) error {
	return callUntilApplied(ctx, m.writer, method, func(h protocol.Header) protocol.PartitionsRequest {
		return protocol.PartitionsRequest{Header: h, Terms: terms, Above: above}
	})
}

// Confirm renews the lease now, from a controller that proves with a write that it owns the
// journal. Call it after a new connection to Iggy, which may have lost the end of the journal.
func (m *Member) Confirm(ctx context.Context) error { return m.renew(ctx, true, 0) }

// Sync returns when the cache has every change that the controller had stored at the time of the call.
func (m *Member) Sync(ctx context.Context) error {
	to, err := m.client.connected(ctx)
	if err != nil {
		return err
	}
	position, err := send(ctx, m.client, to, protocol.Sync, m.client.header(to))
	if err == nil {
		err = m.client.await(ctx, to, position)
	}
	return scaleout.ReadOnly(err)
}

// Leave makes the controller move all of the member's partitions. It returns when the member has
// released them, and other gateways lead them if there are any.
func (m *Member) Leave(ctx context.Context) error {
	if err := callUntilApplied(ctx, m.writer, protocol.Leave, func(h protocol.Header) protocol.Header { return h }); err != nil {
		return err
	}
	return m.client.until(ctx, func() bool { return m.View().handedOver() })
}

// Close ends the lease. It tries briefly to tell the controller, so that nobody waits for the lease to run out. If the
// lease was lost before, it tries only once, because the gateway is waiting to start its next incarnation.
func (m *Member) Close(ctx context.Context) {
	lost := m.lease.live.Err() != nil
	m.lease.end(errClosed)
	defer m.tasks.Stop()
	if m.writer.sequence.Load() == 0 {
		return // it has never asked to join
	}
	ctx, cancel := context.WithTimeout(ctx, min(max(controllerWait, m.cfg.LeaseTime/10), 5*controllerWait))
	defer cancel()
	for range (backoff.Policy{First: retryInterval}).Attempts(ctx) {
		to := m.client.locator.current()
		if to == nil {
			return
		}
		_, err := protocol.Quit.Call(ctx, m.client.peers, to.address, m.client.header(to))
		if err == nil || lost || m.lease.promoted() {
			// A promoted member need not retry either, because the next controller removes its predecessor at once.
			return
		}
	}
}
