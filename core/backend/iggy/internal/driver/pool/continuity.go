package pool

import "sync"

// A new connection may lead to a restarted server, and a restart breaks every earlier connection. So
// a response on an earlier connection shows that the server has not restarted for any that was opened
// before its request was sent.

// continuity is the latest range of generations in which the server is known not to have restarted.
type continuity struct {
	mu          sync.Mutex
	first, last uint64
}

// observe records a response on the connection with a number, to a request that was sent in a generation.
func (c *continuity) observe(connection, sentIn uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case sentIn < c.first: // it may be from an earlier server process
	case connection > c.last:
		c.first, c.last = connection, sentIn
	default:
		c.first, c.last = min(c.first, connection), max(c.last, sentIn)
	}
}

// covers reports whether the server has kept running from one generation to another.
func (c *continuity) covers(from, to uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.first <= from && to <= c.last
}

// SameServerSince reports whether all responses since a generation began are from one server process.
// false means unknown. It is for a pool that does not share its Options.Generation.
func (p *Pool) SameServerSince(generation uint64) bool {
	return p.continuity.covers(generation, p.opts.Generation.Load())
}
