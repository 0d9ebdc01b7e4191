package client

import (
	"sync"
	"time"
)

// long are the requests under way that keep the whole server busy, such as one that
// deletes a topic of a thousand partitions, and until when each may take. The server
// does one thing at a time, so what waits beside them is not given up earlier: that
// would cut all connections of a server that works on what it was asked for.
type long struct {
	mu    sync.Mutex
	until map[*request]time.Time
}

// begin notes such a request.
func (l *long) begin(r *request, until time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.until == nil {
		l.until = map[*request]time.Time{}
	}
	l.until[r] = until
}

func (l *long) end(r *request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.until, r)
}

// left returns for how long others may have to wait still; 0 for those that are long
// themselves.
func (l *long) left(r *request) (most time.Duration) {
	if r.more > 0 {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, until := range l.until {
		most = max(most, time.Until(until))
	}
	return most
}

// loginDelay returns how much longer a request may wait because of the client's own logins.
// A login blocks a shard of the server, on a busy machine for longer than a short request
// timeout. Without the delay, each login would time out another connection's request, and
// cause the next login. The delay is at most the connect timeout, and there is none for a
// server that has already been found silent.
func (c *Client) loginDelay(r *request) time.Duration {
	if c.suspect.Load() {
		return 0
	}
	now := time.Now()
	sinceLogin := max(time.Duration(now.UnixNano()-c.loginEnd.Load()), 0)
	return min(c.cfg.RequestTimeout-sinceLogin, c.cfg.RequestTimeout+c.cfg.ConnectTimeout-now.Sub(r.began))
}
