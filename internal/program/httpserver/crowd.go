package httpserver

import (
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"time"
)

// crowd limits the number of connections. At the limit, a new one evicts the
// longest-idle connection or else the one with the oldest request, so that
// long-held connections cannot block short requests such as liveness probes.
type crowd struct {
	most int

	mu    sync.Mutex
	conns map[net.Conn]standing
}

// standing is a connection's state, and when it began.
type standing struct {
	idle  bool
	since time.Time
}

// limitConnections returns the ConnState of an [http.Server] that has at most this many connections.
func limitConnections(most int) func(net.Conn, http.ConnState) {
	return (&crowd{most: most, conns: map[net.Conn]standing{}}).changed
}

// changed tracks a connection.
func (c *crowd) changed(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch _, known := c.conns[conn]; {
	case state == http.StateClosed || state == http.StateHijacked:
		delete(c.conns, conn)
	case state == http.StateNew:
		if len(c.conns) >= c.most {
			oldest := c.oldest()
			delete(c.conns, oldest)
			if secured, ok := oldest.(*tls.Conn); ok {
				oldest = secured.NetConn() // a TLS alert could wait for the client
			}
			oldest.Close() // this also ends its request
		}
		c.conns[conn] = standing{since: time.Now()}
	case known:
		c.conns[conn] = standing{idle: state == http.StateIdle, since: time.Now()}
	}
}

// oldest returns the connection to evict first.
func (c *crowd) oldest() (oldest net.Conn) {
	for conn, s := range c.conns {
		o, found := c.conns[oldest]
		idleBeforeBusy := s.idle && !o.idle
		olderInSameState := s.idle == o.idle && s.since.Before(o.since)
		if !found || idleBeforeBusy || olderInSameState {
			oldest = conn
		}
	}
	return oldest
}
