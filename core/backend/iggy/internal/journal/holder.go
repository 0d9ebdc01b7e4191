package journal

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
)

// listTimeout is how long describe retries its request for the server's list of connections. That request
// can fail for a moment although others succeed, because one connection pool may connect before another.
const listTimeout = 500 * time.Millisecond

// holder writes the records with which this gateway claims, renews and releases the lease, and its terms
// (grace.go). The acquirer uses it during Open, and after that only the loop does.
type holder struct {
	appender
	opts  Options
	since time.Time
	// peers lists our connections, and those that the server has. It is noPeers if the lease ends only by time.
	peers driver.Peers
	// sends holds back the sends on connections that the lease does not name yet. It is noGate for a timed lease.
	sends driver.SendGate

	earlierVersion byte      // the highest record version of an earlier owner's lease
	covered        []string  // the local addresses of our connections at the last describe
	unlisted       time.Time // the time of the last describe, if the server was unreachable then; otherwise zero
	wrote          time.Time // when the last successful write ended
}

func newHolder(s *stream, opts Options) *holder {
	duration := cmp.Or(opts.LeaseTime, opts.TTL)
	grace := cmp.Or(opts.Grace, opts.LeaseTime)
	h := &holder{
		appender: appender{
			stream: s,
			id:     opts.ID,
			held:   lease.New(duration, grace),
			pace:   &pace{limit: opts.Patience / 2, log: opts.Log},
			// Open replaces these two once the journal is open.
			endIfExpired: func() bool { return false },
			refused:      func(error) {},
		},
		opts:  opts,
		since: time.Now(),
		peers: noPeers{},
		sends: noGate{},
	}
	if opts.Mode == Untimed {
		h.peers = cmp.Or(s.caps.Peers, h.peers)
		h.sends = cmp.Or(opts.Sends, h.sends)
	}
	return h
}

// claim writes the lease. Among several candidates, the first in the log wins. An
// owner that has written meanwhile stays the owner.
func (h *holder) claim(ctx context.Context, l *topicLog) error {
	s := l.state
	h.sends.HoldSends() // the claim names only the present connections, so later ones must wait for a renewal
	rec := record{kind: kindClaim, after: s.last, lease: h.describe(ctx)}
	// In a log without a valid record, the first record takes the place of a claim.
	if s.last == none {
		rec.kind, rec.number = kindBegin, l.number()
		// A later generation is empty only if the server has lost its records. Naming a predecessor keeps
		// gateways from taking it for the first generation, which alone is complete without content.
		rec.previous = rec.number - 1
	}
	entries := []*entry{newEntry(rec)}
	if s.marked {
		// The terms go into the same send. After a crash between two sends, standbys would find no
		// grace, and wait for the whole lease.
		entries = append(entries, h.propose(l)...)
	}
	err := h.append(ctx, l, entries...)
	// Another gateway has written first, and still owns this generation.
	if errors.Is(err, errFenced) && !s.released && s.successor == 0 {
		return &OwnedError{h.opts.Stream, s.lease}
	}
	return err
}

// grant appends entries to the log that standbys follow. Any record there renews the lease.
func (h *holder) grant(ctx context.Context, l *topicLog, entries ...*entry) error {
	began := time.Now()
	err := h.append(ctx, l, entries...)
	if err == nil {
		h.held.Grant(began)
	}
	return err
}

// release gives the lease up. If that fails, the next gateway waits until it ends.
func (h *holder) release(ctx context.Context, l *topicLog) {
	_ = h.append(ctx, l, newEntry(record{kind: kindRelease}))
}

// renewEntry returns a record that renews the lease.
func (h *holder) renewEntry(ctx context.Context) *entry {
	return newEntry(record{kind: kindRenew, lease: h.describe(ctx)})
}

// renewal returns the facts that decide when the next renewEntry is needed.
func (h *holder) renewal() renewal {
	local := h.peers.Locals()
	return renewal{
		mode:     h.opts.Mode,
		interval: h.opts.Renew,
		wrote:    h.wrote,
		timed:    timedLease{granted: h.held.Granted(), duration: h.opts.LeaseTime},
		untimed: untimedLease{
			sendsHeld:   h.sends.SendsHeld(),
			reconnected: len(local) > 0 && !containsAny(local, h.covered),
			unlisted:    h.unlisted,
		},
	}
}

// describe returns this gateway's lease, which names those of its connections that the server lists.
//
// Behind NAT, the server lists other addresses than ours, so the lease names none. A successor then has to
// wait for a full TTL, even if this gateway has exited. The same holds if the server is unreachable now, so
// in that case describe arranges an early renewal.
func (h *holder) describe(ctx context.Context) Lease {
	h.covered = h.peers.Locals()
	h.unlisted = time.Time{}
	clients, err := h.clients(ctx)
	if driver.IsUnreachable(err) {
		h.unlisted = time.Now()
	}
	var listed []string
	for _, a := range h.covered {
		if err == nil && slices.Contains(clients, a) {
			listed = append(listed, a)
		}
	}
	if len(listed) > maxAddresses {
		listed = nil // if the lease named only some, their end would not prove that the owner is gone
	}
	return Lease{
		Host: h.opts.Host, PID: h.opts.PID, Since: h.since, addresses: listed,
		version: h.leaseVersion(), duration: h.opts.LeaseTime, PeerAddress: h.opts.PeerAddress,
	}
}

// clients gets the server's client list, retrying for up to listTimeout.
func (h *holder) clients(ctx context.Context) ([]string, error) {
	began := time.Now()
	for attempt := 0; ; attempt++ {
		clients, err := h.peers.Clients(ctx)
		if !driver.IsUnreachable(err) || time.Since(began) >= listTimeout || pause(ctx, attempt) != nil {
			return clients, err
		}
	}
}

// leaseVersion returns the record version that this owner's lease needs, or a higher one that an earlier
// owner has used. The version never falls, because the journal may still hold values that need the higher one.
func (h *holder) leaseVersion() byte {
	switch h.opts.Mode {
	case Controller:
		return peerVersion
	case Timed, Standby:
		return max(h.earlierVersion, extendedVersion)
	}
	return h.earlierVersion
}

// noPeers is the driver.Peers of a lease that names no connections.
type noPeers struct{}

func (noPeers) Locals() []string                          { return nil }
func (noPeers) Clients(context.Context) ([]string, error) { return nil, errors.ErrUnsupported }

// noGate is a driver.SendGate that holds nothing back.
type noGate struct{}

func (noGate) HoldSends()               {}
func (noGate) SendsHeld() bool          { return false }
func (noGate) AllowSends([]string)      {}
func (noGate) Changed() <-chan struct{} { return nil }
