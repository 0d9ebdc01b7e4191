package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
)

// Lease identifies the owner of a journal.
type Lease struct {
	Host  string
	PID   int
	Since time.Time
	// PeerAddress is the owner's Options.PeerAddress.
	PeerAddress string
	// addresses are the owner's connection addresses, as the server lists them;
	// empty if the owner could not determine them.
	addresses []string
	// version is the record version that the lease is stored in, or 0 for the first.
	version byte
	// duration is the owner's Options.LeaseTime, or 0 for an untimed lease.
	duration time.Duration
}

// OwnedError reports that another gateway owns the journal.
type OwnedError struct {
	Stream string
	Owner  Lease
}

func (e *OwnedError) Error() string {
	return fmt.Sprintf("it is owned by another gateway: process %d on host %s, since %s; stop it, or give this gateway a stream of its own",
		e.Owner.PID, e.Owner.Host, e.Owner.Since.Format(time.RFC3339))
}

// addresses holds the local addresses of our connections, and those of them
// that the server lists. Behind NAT it lists none, and the lease ends only by
// time.
type addresses struct {
	local, listed []string
	// unasked is set if the server was unreachable when its list was requested.
	unasked bool
	at      time.Time
}

// listTimeout is how long lease waits for the server's client list: one
// connection pool may connect before another.
const listTimeout = 500 * time.Millisecond

// lease describes this gateway. If the server cannot list our connections, the
// lease lasts a full TTL even if we exit, so it is renewed soon.
func (j *Journal) lease(ctx context.Context) Lease {
	j.own.local = j.peers().Locals()
	clients, err := j.listed(ctx)
	j.own.unasked, j.own.at = driver.IsUnreachable(err), time.Now()
	j.own.listed = nil
	for _, a := range j.own.local {
		if err == nil && slices.Contains(clients, a) {
			j.own.listed = append(j.own.listed, a)
		}
	}
	if len(j.own.listed) > maxAddresses {
		j.own.listed = nil // losing only some connections would prove nothing
	}
	return Lease{
		Host: j.opts.Host, PID: j.opts.PID, Since: j.since, addresses: j.own.listed,
		version: j.leaseVersion(), duration: j.opts.LeaseTime, PeerAddress: j.opts.PeerAddress,
	}
}

// leaseVersion returns the record version that this owner needs, or a higher one that the
// journal has had. A gateway that has to refuse the journal once has to refuse it for good.
func (j *Journal) leaseVersion() byte {
	switch {
	case j.opts.PeerAddress != "":
		return peerVersion
	case j.opts.LeaseTime > 0:
		return max(j.inherited, extendedVersion)
	}
	return j.inherited
}

// expiry returns how long an owner has to be silent before another gateway may claim its lease.
func (j *Journal) expiry(owner Lease) time.Duration { return cmp.Or(owner.duration, j.opts.TTL) }

// listed gets the server's client list, retrying for up to listTimeout.
func (j *Journal) listed(ctx context.Context) ([]string, error) {
	began := time.Now()
	for attempt := 0; ; attempt++ {
		clients, err := j.peers().Clients(ctx)
		if !driver.IsUnreachable(err) || time.Since(began) >= listTimeout || pause(ctx, attempt) != nil {
			return clients, err
		}
	}
}

// peers returns the server's list of connections. Without one, a lease ends only by time.
func (j *Journal) peers() driver.Peers {
	if j.stream.caps.Peers == nil || j.opts.LeaseTime > 0 {
		return noPeers{}
	}
	return j.stream.caps.Peers
}

type noPeers struct{}

func (noPeers) Locals() []string                          { return nil }
func (noPeers) Clients(context.Context) ([]string, error) { return nil, errors.ErrUnsupported }

// departed reports whether the server lists none of an owner's connections. peers may be nil.
func departed(ctx context.Context, peers driver.Peers, connections []string) bool {
	listed, known := lease.Listed(ctx, peers, connections)
	return known && !listed
}

// renewDue reports whether to renew the lease: the interval has elapsed, the last
// renewal could not name our connections, all that it named are gone, or sends are
// waiting for it to name a new one.
func (j *Journal) renewDue() bool {
	if j.opts.LeaseTime > 0 {
		// After a slow write, the commit that follows from it goes first.
		return !j.held.GrantedWithin(j.opts.Renew) && time.Since(j.wrote) >= j.opts.Renew/2
	}
	if time.Since(j.wrote) >= j.opts.Renew || j.sends().SendsHeld() {
		return true
	}
	local := j.peers().Locals()
	return len(local) > 0 && !containsAny(local, j.own.local) || j.own.unasked && time.Since(j.own.at) >= j.opts.Renew/5
}

// renew takes the queued commits along, so that they do not wait for two slow writes.
func (j *Journal) renew(ctx context.Context) error {
	renewal := newEntry(record{kind: kindRenew, lease: j.lease(ctx)})
	covered := j.own.local // a lease without addresses covers them too: it ends only by time
	err := j.store(ctx, j.queue.take(), renewal)
	if err == nil {
		j.sends().AllowSends(covered)
	}
	return err
}

// sends returns the gate for connections that the lease does not name yet. A timed lease needs none.
func (j *Journal) sends() driver.SendGate {
	if j.opts.Sends == nil || j.opts.LeaseTime > 0 {
		return noGate{}
	}
	return j.opts.Sends
}

type noGate struct{}

func (noGate) HoldSends()               {}
func (noGate) SendsHeld() bool          { return false }
func (noGate) AllowSends([]string)      {}
func (noGate) Changed() <-chan struct{} { return nil }

// grant appends entries to a log that standbys follow, which renews the lease.
func (j *Journal) grant(ctx context.Context, l *topicLog, es ...*entry) error {
	began := time.Now()
	err := j.appender.append(ctx, l, es...)
	if err == nil {
		j.held.Grant(began)
	}
	return err
}

// keepLease renews a timed lease, if that is due, between the steps of a cut. Standbys still follow
// the old generation.
func (j *Journal) keepLease(ctx context.Context) error {
	if j.opts.LeaseTime == 0 || !j.renewDue() {
		return nil
	}
	return j.grant(ctx, j.log, newEntry(record{kind: kindRenew, lease: j.lease(ctx)}))
}

// keepLeaseUntilSeal is keepLease for the last writes of a cut, during which commits wait. It saves a slow
// write if the lease outlasts two more, of a fifth of its time each. The second is the seal, which renews it.
func (j *Journal) keepLeaseUntilSeal(ctx context.Context) error {
	if j.appender.pace.slowWrite(time.Now()) > 0 && j.held.GrantedWithin(j.opts.LeaseTime*3/7) {
		return nil
	}
	return j.keepLease(ctx)
}

// ours reports whether a replayed log belongs to us or to an earlier owner. In
// the second case, the server has lost our claim.
func (j *Journal) ours(s *state) bool {
	return s.last == none || slices.Contains(j.log.state.owners, s.owner)
}
