// Package simnet is a TCP network in memory, for tests in a testing/synctest bubble.
//
// Each direction between two IP addresses is a link with latency and jitter. A link that is cut
// loses nothing: as TCP does, it delivers the bytes when it is healed, even if their sender has
// closed the connection or died. Only Reset discards bytes.
package simnet

import (
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"
)

// firstPort is the first port that a network hands out. It hands out none twice to listeners.
const firstPort = 20000

// Network is safe for concurrent use. One mutex guards it and all of its parts.
type Network struct {
	latency, jitter time.Duration

	mu        sync.Mutex
	random    *rand.Rand
	links     map[[2]netip.Addr]*link
	listeners map[netip.AddrPort]*listener
	conns     map[*conn]struct{}
	port      uint16
	dials     uint16
	// changed is closed and replaced when a link or a process changes.
	changed chan struct{}
}

// link is one direction between two addresses. Its faults can overlap.
type link struct {
	loopback bool
	cut      outage
	walled   outage // no connection can be opened in this direction
	delay    time.Duration
	rate     int // bytes per second for each connection, or 0
	uses     int
	refused  map[uint16]bool // the ports at the other end that refuse connections
}

// outage counts overlapping faults.
type outage struct {
	count int
	since time.Time
}

func (o *outage) begin() {
	if o.count++; o.count == 1 {
		o.since = time.Now()
	}
}

// holds reports whether the outage began before a time, and still lasts.
func (o *outage) holds(at time.Time) bool { return o.count > 0 && !at.Before(o.since) }

// New returns a network on which bytes take between latency and latency+jitter from one address to another.
func New(seed uint64, latency, jitter time.Duration) *Network {
	return &Network{
		latency: latency, jitter: jitter, random: rand.New(rand.NewPCG(seed, 0)), // #nosec G404 -- seeded on purpose
		links: map[[2]netip.Addr]*link{}, listeners: map[netip.AddrPort]*listener{}, conns: map[*conn]struct{}{},
		port: firstPort, changed: make(chan struct{}),
	}
}

// Cut holds back everything from one address to another, until heal is called.
func (n *Network) Cut(from, to netip.Addr) (heal func()) {
	return n.fault(func() { n.link(from, to).cut.begin() }, func() { n.link(from, to).cut.count-- })
}

// Wall breaks the connections that one address has opened to another, and holds back its new ones until
// heal is called. Unlike after Cut, the other can still connect to it, as through a firewall.
func (n *Network) Wall(from, to netip.Addr) (heal func()) {
	begin := func() {
		n.link(from, to).walled.begin()
		n.reset(func(c *conn) bool { return c.dialed && c.local.Addr() == from && c.remote.Addr() == to })
	}
	return n.fault(begin, func() { n.link(from, to).walled.count-- })
}

// Refuse breaks the connections from an address to one port, and refuses new ones until heal is called.
func (n *Network) Refuse(from netip.Addr, to netip.AddrPort) (heal func()) {
	begin := func() {
		n.link(from, to.Addr()).refused[to.Port()] = true
		n.reset(func(c *conn) bool { return c.local.Addr() == from && c.remote == to })
	}
	return n.fault(begin, func() { delete(n.link(from, to.Addr()).refused, to.Port()) })
}

// Slow adds a delay to everything from one address to another, until heal is called.
func (n *Network) Slow(from, to netip.Addr, delay time.Duration) (heal func()) {
	return n.fault(func() { n.link(from, to).delay += delay }, func() { n.link(from, to).delay -= delay })
}

// Narrow limits each connection from one address to another to a rate in bytes per second, until
// heal is called. A writer notices only once it has filled the buffer, as it would behind a proxy.
func (n *Network) Narrow(from, to netip.Addr, rate int) (heal func()) {
	return n.fault(func() { n.link(from, to).rate = rate }, func() { n.link(from, to).rate = 0 })
}

// Reset breaks all connections between two addresses, and discards what is unread.
func (n *Network) Reset(a, b netip.Addr) {
	n.change(func() {
		n.reset(func(c *conn) bool {
			ends := [2]netip.Addr{c.local.Addr(), c.remote.Addr()}
			return ends == [2]netip.Addr{a, b} || ends == [2]netip.Addr{b, a}
		})
	})
}

// Uses counts the writes, closes and attempts to connect that have taken a link.
func (n *Network) Uses(from, to netip.Addr) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.link(from, to).uses
}

func (n *Network) fault(begin, end func()) (heal func()) {
	n.change(begin)
	return sync.OnceFunc(func() { n.change(end) })
}

func (n *Network) change(apply func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	apply()
	close(n.changed)
	n.changed = make(chan struct{})
}

// link and the following methods need mu.
func (n *Network) link(from, to netip.Addr) *link {
	key := [2]netip.Addr{from, to}
	if n.links[key] == nil {
		n.links[key] = &link{loopback: from == to, refused: map[uint16]bool{}}
	}
	return n.links[key]
}

func (n *Network) reset(matches func(*conn) bool) {
	for c := range n.conns {
		if matches(c) {
			c.in.reset()
			c.out.reset()
		}
	}
}

// transit returns how long the next bytes on a link take.
func (n *Network) transit(l *link) time.Duration {
	l.uses++
	if l.loopback {
		return 0
	}
	return n.latency + l.delay + time.Duration(n.random.Int64N(int64(n.jitter)+1))
}

// wait releases mu until wake receives, the network changes, or a time that is not zero has come.
func (n *Network) wait(wake <-chan struct{}, until time.Time) {
	changed := n.changed
	n.mu.Unlock()
	defer n.mu.Lock()
	var timeout <-chan time.Time
	if !until.IsZero() {
		timer := time.NewTimer(time.Until(until))
		defer timer.Stop()
		timeout = timer.C
	}
	select {
	case <-wake:
	case <-changed:
	case <-timeout:
	}
}

// signal wakes one waiter on a channel with a buffer of one.
func signal(wake chan struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
