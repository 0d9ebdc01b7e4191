package server

import (
	"context"
	"net"
	"time"

	"github.com/iggykafka/gateway/core/security"
)

// A handshake costs far more CPU than most requests: a millisecond for an RSA signature. So each step of its
// computation needs a permit, and the limited number of permits leaves the other CPUs to established clients. No
// permit is held while waiting for the client.
//
// To get a permit, a connection passes up to three queues:
//
//   - The queue of its own address, which admits only as many connections as one address may have permits. Opening
//     more connections therefore gains an address nothing.
//   - The queue that all throttled addresses share (Suspects), if its address keeps abandoning connections.
//   - The queue of all addresses.
//
// A client that disconnects while queued uses no permit.

// permitsPerAddress is the number of permits that one address may hold at once.
func permitsPerAddress(all *security.CPULimiter) int { return max(1, all.Slots()/2) }

// turnstile acquires one connection's handshake permits.
type turnstile struct {
	ctx            context.Context
	own            *security.Queue // the address's queue
	all            *security.CPULimiter
	opening        *security.Opening
	suspect        func() bool // whether the address is throttled
	gone           func() bool // whether the client has disconnected
	inside         bool
	throttledQueue bool // it uses the throttled queue
	turns          int  // permits acquired so far
	began          time.Time
}

// enter waits for a permit.
func (t *turnstile) enter() error {
	if t.inside {
		return nil
	}
	t.opening.Works()
	if err := t.own.Take(t.ctx, t.rank()); err != nil {
		return err
	}
	if err := t.advance(); err != nil {
		t.own.Give(t.throttledQueue)
		return err
	}
	t.all.Yield() // in a flood, permits would run back to back on one thread
	t.inside, t.began = true, time.Now()
	t.turns++
	return nil
}

// manyPermits is the number of permits after which a client queues last within its address. A
// handshake needs two or three, or a few more for a long certificate chain. A client that
// sends single bytes needs one per byte, and could otherwise starve new connections.
const manyPermits = 16

// rank returns the connection's priority in the queue of its address.
func (t *turnstile) rank() security.Rank {
	switch {
	case t.turns == 0:
		return security.Before
	case t.turns < manyPermits:
		return security.Begun
	}
	return security.Often
}

// advance waits in the throttled queue if the address is throttled, and then in the queue shared by all addresses.
func (t *turnstile) advance() error {
	if t.gone() {
		return net.ErrClosed
	}
	t.throttledQueue = t.suspect()
	if t.throttledQueue {
		if err := t.all.Suspects.Take(t.ctx); err != nil {
			return err
		}
	}
	err := t.all.Take(t.ctx)
	if err == nil && t.gone() {
		t.all.Give()
		err = net.ErrClosed
	}
	if err != nil {
		t.leaveThrottledQueue(0)
	}
	return err
}

// leave releases the permit, if one is held.
func (t *turnstile) leave() {
	if !t.inside {
		return
	}
	t.inside = false
	t.opening.Waits()
	t.all.Give()
	t.leaveThrottledQueue(time.Since(t.began))
	t.own.Give(t.throttledQueue)
}

// leaveThrottledQueue leaves the throttled queue, if the connection has used it. used is how long the permit was held.
func (t *turnstile) leaveThrottledQueue(used time.Duration) {
	if t.throttledQueue {
		t.all.Suspects.Give(used)
	}
}
