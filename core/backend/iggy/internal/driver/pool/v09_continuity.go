package pool

import "sync"

// A new connection may lead to a restarted server, which some callers must know. A restart breaks all earlier
// connections, so a response on an old connection rules it out. For example, a request is sent on connection 3 while
// the newest connection is number 7. If it gets a response, connections 3 to 7 all lead to the same server process.

// continuity is the latest range of connection numbers in which the server is known not to have restarted.
type continuity struct {
	mu          sync.Mutex
	first, last uint64
}

// observe records a response on a connection. newest is the number of the last connection at the time of
// its request.
func (c *continuity) observe(connection, newest uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case newest < c.first: // it may be from an earlier server process
	case connection > c.last: // no overlap with the known range, so a restart may lie in between
		c.first, c.last = connection, newest
	default:
		c.first, c.last = min(c.first, connection), max(c.last, newest)
	}
}

// covers reports whether the server has kept running from one connection's opening to another's.
func (c *continuity) covers(from, to uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.first <= from && to <= c.last
}

// SameServerSince reports whether all responses since a connection was opened are from one server process.
// false means unknown. It is for a pool that does not share its Options.LastConnection.
func (p *Pool) SameServerSince(connection uint64) bool {
	return p.continuity.covers(connection, p.opts.LastConnection.Load())
}
