package pool

import (
	"context"
	"sync"
	"time"
)

const (
	// maxLoginTimeout is the limit up to which the timeout of a login grows.
	maxLoginTimeout = 30 * time.Second
	// restFactor sets the "rest", the pause after a login in which the server can do other work. It lasts restFactor
	// times the usual duration of a login. That duration includes waiting for the logins of other gateways, so all
	// gateways together leave the server most of its time.
	restFactor = 4
	// Permanent connections rest only if logins take longer than slowLogin. The first connection of a lane rests for
	// at most maxFirstRest.
	slowLogin, maxFirstRest = 500 * time.Millisecond, 3 * time.Second
)

// logins adapts the timeouts and the pace of password logins to an overloaded server. The server serves nothing while
// it hashes a password, and finishes the hash even if the client has given up. Retries with a fixed timeout could
// therefore keep it busy without ever succeeding. The zero value is ready to use.
type logins struct {
	// cheap turns the adaptation off, for logins with a token.
	cheap bool

	mu   sync.Mutex
	last time.Duration // the duration of the previous login
	// succeeded has the durations of the last two successful logins. A single slow login says little about the
	// server's load, because it may have waited for the end of an outage.
	succeeded [2]time.Duration
	ended     time.Time // when the last successful login ended
}

// begin returns the context of a login. Its timeout is twice the duration of the previous login,
// but at least the configured one. The caller calls end with the result.
func (l *logins) begin(ctx context.Context, configured time.Duration) (_ context.Context, end func(error)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, max(configured, min(2*l.last, maxLoginTimeout)))
	return ctx, func(err error) {
		cancel()
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.cheap {
			return
		}
		l.last = time.Since(began)
		if err == nil {
			l.succeeded, l.ended = [2]time.Duration{l.succeeded[1], l.last}, time.Now()
		}
	}
}

// usual returns how long logins take at present. mu is held.
func (l *logins) usual() time.Duration { return min(l.succeeded[0], l.succeeded[1]) }

// slow reports whether every login is followed by a rest.
func (l *logins) slow() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.usual() > slowLogin
}

// rest returns how long a worker's login has to wait, so that lease renewals get through.
func (l *logins) rest(w *worker) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch usual := l.usual(); {
	case usual <= slowLogin && !w.onDemand:
		return 0
	// The pool is not up until every lane has its first connection, so that one rests only briefly.
	case w.first:
		return time.Until(l.ended.Add(min(usual, maxFirstRest)))
	default:
		return time.Until(l.ended.Add(restFactor * usual))
	}
}
