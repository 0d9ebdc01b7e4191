package pool

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
)

// timeouts decides when a request has timed out.
//
// While the server works on a slow request, such as the creation of many partitions, all other requests wait. If
// those timed out, the pool would cut its connections to a healthy server. So their timeouts count only from the
// expected end of that work. All times are durations since epoch.
type timeouts struct {
	request, connect time.Duration
	epoch            time.Time

	mu sync.Mutex
	// working has the expected end of each slow request in flight.
	working map[*Request]time.Duration
	// busyUntil is when the work of the slow requests that are no longer in flight has ended, or will end.
	busyUntil time.Duration
	logins    int           // the number of logins in progress
	loginEnd  time.Duration // when the last login ended
}

func newTimeouts(cfg driver.Config) *timeouts {
	return &timeouts{request: cfg.RequestTimeout, connect: cfg.ConnectTimeout, epoch: time.Now(), working: map[*Request]time.Duration{}}
}

// now reads the monotonic clock.
func (t *timeouts) now() time.Duration { return time.Since(t.epoch) }

// beginWork records a request with Request.Work.
func (t *timeouts) beginWork(r *Request) (end func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	until := t.now() + r.Work
	t.working[r] = until
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.working, r)
		if !r.Async {
			until = min(until, t.now())
		}
		t.busyUntil = max(t.busyUntil, until)
	}
}

// beginLogin records a login that blocks the server. On a busy machine, a login can take longer than a short request
// timeout. Without extra time, it would make a request on another connection time out. That connection would log in
// again, and cause the next timeout.
func (t *timeouts) beginLogin() (end func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.logins++
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.logins--
		t.loginEnd = t.now()
	}
}

// left returns the time that remains for a request that began at start. Logins
// add at most the connect timeout, and nothing for a server that has been found silent.
func (t *timeouts) left(start time.Duration, silent bool) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, from := t.now(), max(start, t.busyUntil)
	for _, until := range t.working {
		from = max(from, until)
	}
	// A login postpones the start of the timeout to its own end, which is now while it still runs.
	if !silent {
		loginEnd := t.loginEnd
		if t.logins > 0 {
			loginEnd = now
		}
		from = max(from, min(loginEnd, start+t.connect))
	}
	return from + t.request - now
}

// watchdog closes a connection whose request has made no progress for the request timeout.
type watchdog struct {
	pool  *Pool
	conn  *Conn
	timer *time.Timer
	start atomic.Int64 // when the request in flight began, or the constant idle
}

const (
	idle = -1
	// checksPerTimeout is how often the watchdog checks within one request timeout. The first check may send a ping
	// (see Pool.lastProgress), whose response can then arrive before the last check.
	checksPerTimeout = 3
)

func newWatchdog(p *Pool, c *Conn) *watchdog {
	w := &watchdog{pool: p, conn: c}
	w.start.Store(idle)
	w.timer = time.AfterFunc(time.Hour, w.check)
	w.timer.Stop()
	return w
}

func (w *watchdog) arm(start time.Duration) {
	w.start.Store(int64(start))
	w.timer.Reset(w.pool.timeouts.request / checksPerTimeout)
}

func (w *watchdog) disarm() {
	w.start.Store(idle)
	w.timer.Stop()
}

// check closes the connection if its request has timed out, and otherwise schedules the next check.
func (w *watchdog) check() {
	start := w.start.Load()
	if start == idle {
		return
	}
	p := w.pool
	from := p.lastProgress(w.conn, time.Duration(start))
	left := p.timeouts.left(from, p.state.silent.Load())
	if left > 0 {
		w.timer.Reset(min(left, p.timeouts.request/checksPerTimeout)) // a slow request can end early
		return
	}
	w.conn.close(transport.ErrTimeout)
}
