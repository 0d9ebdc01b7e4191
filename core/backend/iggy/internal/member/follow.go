package member

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	leases "github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/pairs"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/storage/entrysync"
)

// This file has two of the loops that run after Join: follow updates the cache, and keepLease renews the lease.

var errNotFollowing = fmt.Errorf("%w: the gateway cannot read the journal from Iggy", backend.ErrUnavailable)

// follow keeps the cache up to date. After Join, nothing else changes the cache.
func (m *Member) follow(ctx context.Context) {
	for ctx.Err() == nil {
		err := m.advance(ctx)
		if err != nil && !retriable(err) {
			m.lease.end(err) // for example, this release cannot read a value
		}
		if err != nil && m.client.pause(ctx) != nil {
			return
		}
	}
}

// advance updates the cache once. It waits for the controller's next commits, or loads a snapshot if the controller is
// new or no longer has the commits that the cache lacks.
func (m *Member) advance(ctx context.Context) error {
	to, at := m.client.locator.current(), m.cache.published.Load()
	switch {
	case to == nil:
		return errNoController
	case to.id != at.source:
		return m.loadSnapshot(ctx, to)
	}
	request := protocol.FetchRequest{Header: m.client.header(to), After: at.position, Wait: m.client.timeout / 2}
	response, err := send(ctx, m.client, to, protocol.Fetch, request)
	switch {
	case errors.Is(err, protocol.ErrBehind):
		return m.loadSnapshot(ctx, to)
	// The call has failed, or its wait has ended without a new commit.
	case err != nil || response.Position == at.position:
		return err
	}
	return m.cache.apply(response)
}

// loadSnapshot replaces the cache with a controller's content, which it loads page by page.
func (m *Member) loadSnapshot(ctx context.Context, from *controller) (err error) {
	request := protocol.SnapshotRequest{Header: m.client.header(from)}
	// A new controller is told how much this member has seen. It refuses the member if its journal has lost any of
	// that.
	if m.lease.begun() && from.id != m.cache.published.Load().source {
		if request.Seen, err = protocol.ReadProgress(m.cache); err != nil {
			return err
		}
	}
	content := pairs.New()
	for {
		page, err := send(ctx, m.client, from, protocol.Snapshot, request)
		if err == nil {
			err = checkReadable(page.Pairs)
		}
		if err != nil {
			return err
		}
		protocol.Apply(content, page.Pairs)
		if page.Next == "" {
			m.cache.replace(content, cursor{from.id, page.Position})
			return nil
		}
		request.From, request.Position = page.Next, page.Position
	}
}

// keepLease renews the lease until it ends or the member is promoted.
//
// A member may use cached ACLs and users only for entrysync.MaxStale after it last knew them to be current (see
// accessWatch). Each renewal proves that they are, so even a long lease is renewed twice within that time.
func (m *Member) keepLease(ctx context.Context) {
	interval := min(m.lease.grace/leases.RenewalsPerGrace, entrysync.MaxStale/2)
	var ungranted grantWait
	wasUnreachable := false
	for wait := interval; ; {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
		if m.lease.promoted() || m.lease.check() != nil {
			return
		}
		ungranted.ask(m.client.source())
		began := time.Now()
		attempt, cancel := context.WithTimeout(ctx, m.cfg.LeaseTime/2)
		err := m.renew(attempt, false, time.Since(ungranted.since))
		cancel()
		if err == nil {
			ungranted = grantWait{}
		}
		m.failures.report(err)
		unreachable := m.Unreachable()
		if unreachable != nil && !wasUnreachable {
			m.log.Warn(unreachable.Error())
		}
		wasUnreachable = unreachable != nil
		wait = interval - time.Since(began)
		if err != nil {
			wait = min(interval, retryInterval)
		}
	}
}

// grantWait measures how long a member has been asking one controller without getting a grant.
type grantWait struct {
	asked *controller // nil after a grant
	since time.Time
}

// ask is called before each request. The wait begins again after a grant and with each new controller. While there is no
// controller, it begins again every time, so that time does not count.
func (w *grantWait) ask(to *controller) {
	if to == nil || to != w.asked {
		w.asked, w.since = to, time.Now()
	}
}

// renew asks the controller for a grant, and extends the lease once the cache has every change that preceded the grant.
// confirm makes the controller prove with a write that it still holds the journal.
//
// The request reports a lag, which the controller counts as silence of the member. The lag is the longer of two times:
//
//   - How long the member has been unable to read from Iggy. Beyond a lease time, the member stops asking altogether,
//     so that its partitions move to other gateways.
//   - waited, which is how long the member has been asking this controller without getting a grant. The controller
//     cannot see for itself that its responses are lost.
func (m *Member) renew(ctx context.Context, confirm bool, waited time.Duration) error {
	to, err := m.client.connected(ctx)
	if err != nil {
		return err
	}
	requested := time.Now()
	request := protocol.RenewRequest{Header: m.client.header(to), Confirm: confirm}
	if !m.lease.promoted() {
		request.Lag = m.client.locator.follower.Lag()
	}
	if m.connections != nil {
		request.Connections = m.connections()
	}
	if m.reachableNodes != nil {
		request.ReachableNodes = m.reachableNodes()
	}
	if request.Lag > m.cfg.LeaseTime {
		return errNotFollowing
	}
	request.Lag = max(request.Lag, waited)
	position, err := send(ctx, m.client, to, protocol.Renew, request)
	if err == nil {
		err = m.client.await(ctx, to, position)
	}
	if err != nil {
		return scaleout.ReadOnly(err) // a renewal may be repeated, so an unknown outcome counts as a plain failure
	}
	return m.lease.extend(requested)
}

// failures logs why the member gets no lease, once the attempts have been failing for an interval, and again every ten
// intervals. Shorter failures are normal while a controller starts. It has no lock: Join uses it first, and then
// keepLease.
type failures struct {
	log      *zap.Logger
	interval time.Duration
	due      time.Time // when a failure is next logged; zero after a success
}

// report records the result of an attempt to get a lease.
func (f *failures) report(err error) {
	switch now := time.Now(); {
	case err == nil:
		f.due = time.Time{}
	case f.due.IsZero():
		f.due = now.Add(f.interval)
	case now.After(f.due):
		f.due = now.Add(10 * f.interval)
		f.log.Warn("cannot get a lease from the controller; trying again", zap.Error(err))
	}
}
