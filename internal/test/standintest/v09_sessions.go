package standintest

import (
	"sync/atomic"

	"github.com/iggykafka/gateway/internal/test/vsrtest"
)

// This file has the sessions of server 0.9. A login ends the earlier sessions that have the same client ID (replace).
// The gateway uses that to "revoke" the session of a write that got no response, so that the write is refused if it
// arrives late. That is certain only for a change of metadata. A write to a partition is refused only if its connection
// has also been logged out, which happens only on the shard of the new login.

// shards09 is the number of shards, to which server 0.9 gives new connections in turn.
const shards09 = 2

// conn09 is a connection's session on server 0.9.
type conn09 struct {
	// The server's mu guards the next two.
	client   [16]byte
	replaced bool // another connection has logged in with the same client ID

	// admitted is true while a request of this connection has arrived and is not finished, as when a fault delays it.
	// If its session is revoked meanwhile, a real server still executes the request, because it has already queued it.
	// The fake has no queue. To get the same result, replace skips a session while this is set.
	admitted atomic.Bool
}

// mayWrite reports whether the session allows a write. A replaced session can still write to partitions, which do not
// check that.
func (c *conn) mayWrite(code uint32) bool {
	return c.user != noUser && (!c.replaced || vsrtest.IsPartitionWrite(code))
}

// register logs a connection in. The server refuses a login with an eviction frame, whose reason is Reply.Evicted.
func (s *sessions) register(c *conn, client [16]byte, body *reader) vsrtest.Reply {
	if refusal := s.options.checkVersion(body); refusal.Evicted != 0 {
		return refusal
	}
	u, reason := s.accounts.authenticate(body)
	if reason != 0 {
		return vsrtest.Reply{Evicted: reason}
	}
	s.replace(client, c.id%shards09)
	c.user, c.client, c.replaced = u.id, client, false
	return vsrtest.Reply{Body: s.options.describeSession(u.id, s.disk.files.nextSession())}
}

// replace revokes a client's earlier sessions. Only the shard of the new login logs their connections out.
func (s *sessions) replace(client [16]byte, shard uint32) {
	for _, old := range s.clients {
		if old.client != client || old.admitted.Load() {
			continue
		}
		old.replaced = true
		if old.id%shards09 == shard {
			old.user = noUser
		}
	}
}
