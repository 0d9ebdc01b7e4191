package server

import (
	"errors"
	"math"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/security"
)

const (
	// displaceAfter is how long a connection may be silent before it can be
	// evicted, when all slots are in use.
	displaceAfter = 5 * time.Second
	// leastCrowd is how many silent connections an address needs before they can be
	// evicted sooner.
	leastCrowd = 16
	// ratedAddresses is how many addresses have their connection rate tracked, at
	// about 200 bytes each. An evicted address starts over.
	ratedAddresses = 16 << 10
	// addressBurst is an address's burst size, in seconds' worth of connections. It
	// matches what Kafka's sample window allows.
	addressBurst = 10
)

// Reasons to refuse a connection. The texts are metric labels.
var (
	errFull         = errors.New("max_connections")
	errListenerFull = errors.New("listener_max_connections")
	errAddressFull  = errors.New("max_connections_per_address")
	errAddressRate  = errors.New("connection_creation_rate")
)

// address is what the connections of one address share.
type address struct {
	open      int             // connections
	computing *security.Queue // handshake queue; nil until first used
}

// connSlots enforces the limits on the number of connections. Each open connection holds one slot. The server's mu
// guards it.
type connSlots struct {
	most, each int // total and per-address limits; each is 0 if unlimited
	open       int
	addresses  map[netip.Addr]*address // those with connections
}

// take gives a connection a slot. If its address, the listener or the server is full, it tries to take the slot of a
// silent connection (silent.go), and returns that connection for the caller to close.
func (p *connSlots) take(c *conn) (evicted *conn, err error) {
	if !c.proxied && p.full(c.from) {
		evicted = c.s.overdueOf(c.from, c.listener)
		if evicted == nil {
			return nil, errAddressFull
		}
	} else if c.listener.full() {
		evicted = c.listener.evictionCandidate(c.from)
		if evicted == nil {
			return nil, errListenerFull
		}
	} else if p.open >= p.most {
		evicted = c.s.evictionCandidate(c.from)
		if evicted == nil {
			return nil, errFull
		}
	}
	if evicted != nil {
		p.leave(evicted)
	}
	p.enter(c)
	return evicted, nil
}

// full reports whether an address has reached max_connections_per_address.
func (p *connSlots) full(from netip.Addr) bool {
	a := p.addresses[from]
	return a != nil && p.each > 0 && a.open >= p.each
}

// full reports whether a listener has reached its own max_connections.
func (l *listener) full() bool {
	return l.cfg.MaxConnections > 0 && l.usedSlots >= l.cfg.MaxConnections
}

// identify moves a proxied connection to the address of its client. Like take, it may return a connection to close.
func (p *connSlots) identify(c *conn, client netip.Addr) (evicted *conn, err error) {
	if c.address == nil { // it has been evicted, and ends soon
		return nil, nil
	}
	if p.full(client) {
		evicted = c.s.overdueOf(client, c.listener)
		if evicted == nil {
			return nil, errAddressFull
		}
		p.leave(evicted)
	}
	p.leave(c)
	c.from = client
	p.enter(c)
	return evicted, nil
}

// enter counts a connection as open and pending.
func (p *connSlots) enter(c *conn) {
	from := p.addresses[c.from]
	if from == nil {
		from = &address{}
		p.addresses[c.from] = from
	}
	from.open++
	p.open++
	c.listener.usedSlots++
	c.address = from
	c.listener.silent.add(c)
}

// leave frees a connection's slot. It is idempotent.
func (p *connSlots) leave(c *conn) {
	if c.address == nil {
		return
	}
	c.address.open--
	if c.address.open == 0 {
		delete(p.addresses, c.from)
	}
	p.open--
	c.listener.usedSlots--
	c.address = nil
	p.spoke(c)
}

// spoke records that a connection is no longer silent, so that it cannot be evicted.
func (p *connSlots) spoke(c *conn) { c.listener.silent.remove(c) }

// newRate limits connections per second, with a burst of burst seconds' worth. It
// returns nil for zero, which is unlimited.
func newRate(perSecond float64, burst float64) *rate.Limiter {
	if perSecond == 0 {
		return nil
	}
	return rate.NewLimiter(rate.Limit(perSecond), burstOf(perSecond, burst))
}

func burstOf(perSecond, seconds float64) int {
	return int(min(max(1, math.Ceil(perSecond*seconds)), math.MaxInt32))
}

// rates limits connection rates per address. The server's mu guards it.
type rates struct {
	quotas security.Quotas // nil: none
	known  *simplelru.LRU[netip.Addr, *rate.Limiter]
}

func newRates(quotas security.Quotas) *rates {
	known, _ := simplelru.NewLRU[netip.Addr, *rate.Limiter](ratedAddresses, nil) // fails for sizes below 1 only
	return &rates{quotas: quotas, known: known}
}

// limit returns an address's allowed connections per second; 0 is unlimited.
func (r *rates) limit(host netip.Addr) float64 {
	if r.quotas == nil {
		return 0
	}
	return r.quotas.ConnectionRate(host.String())
}

// take counts a connection against its address's limit, and reports whether it is
// allowed.
func (r *rates) take(from netip.Addr, limit float64) bool {
	limiter, known := r.known.Get(from)
	switch {
	case !known:
		limiter = newRate(limit, addressBurst)
		r.known.Add(from, limiter)
	case limiter.Limit() != rate.Limit(limit):
		limiter.SetBurst(burstOf(limit, addressBurst))
		limiter.SetLimit(rate.Limit(limit))
	}
	return limiter.Allow()
}

// takeRate counts a new connection against connection_creation_rate. The quota is looked up by the client's exact
// address, but charged to counted, which for IPv6 is its network; see remote.
func (s *Server) takeRate(exact, counted netip.Addr) error {
	limit := s.rates.limit(exact)
	if limit <= 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.rates.take(counted, limit) {
		return errAddressRate
	}
	return nil
}

// remote returns a peer's address, and the one used for limits ([security.SourceOf]).
func remote(nc net.Conn) (exact, counted netip.Addr) {
	tcp, ok := nc.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return netip.Addr{}, netip.Addr{}
	}
	exact = tcp.AddrPort().Addr().Unmap()
	return exact, security.SourceOf(exact)
}
