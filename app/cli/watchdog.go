package cli

import (
	"sync"
	"time"

	"github.com/iggykafka/gateway/app/internal/slowlink"
)

// slowLinkRate is the payload that a link of 1 Mbit/s can be relied on to carry, in bytes per second.
const slowLinkRate = 100_000

// watchdog detects that "produce" is stuck. It calls expired if records are in flight and none is acknowledged
// within the timeout, plus the time that a slow link needs to upload them. It does not time each record, because a
// throttled producer has a long queue.
type watchdog struct {
	timeout   time.Duration
	maxUpload int // the most bytes that must reach the brokers before one of them can acknowledge a record
	expired   func()

	mu            sync.Mutex
	timer         *time.Timer
	waitingSince  time.Time // zero while the timer is stopped
	bytesInFlight int
}

func newWatchdog(timeout time.Duration, maxUpload int, expired func()) *watchdog {
	w := &watchdog{timeout: timeout, maxUpload: maxUpload, expired: expired}
	// Create a stopped timer. The first record starts it.
	w.timer = time.AfterFunc(time.Hour, w.check)
	w.timer.Stop()
	return w
}

// sent counts a record as in flight. Its size must be positive.
func (w *watchdog) sent(size int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.bytesInFlight == 0 {
		w.startLocked()
	}
	w.bytesInFlight += size
}

// completed calls report, which prints a record's result, and counts the record as no longer in
// flight. The timer is stopped while report runs, because printing can block, for example when the
// output goes to a pager such as less.
func (w *watchdog) completed(size int, report func()) {
	w.stop()
	report()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.bytesInFlight -= size
	if w.bytesInFlight > 0 {
		w.startLocked()
	}
}

func (w *watchdog) startLocked() {
	w.waitingSince = time.Now()
	w.timer.Reset(w.timeout)
}

func (w *watchdog) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waitingSince = time.Time{}
	w.timer.Stop()
}

// check runs when the timer fires.
func (w *watchdog) check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.waitingSince.IsZero() {
		return
	}
	uploadTime := slowlink.TransferTime(min(w.bytesInFlight, w.maxUpload), slowLinkRate)
	if left := w.timeout + uploadTime - time.Since(w.waitingSince); left > 0 {
		w.timer.Reset(left)
		return
	}
	w.expired()
}
