package cli

import (
	"sync"
	"time"
)

// watchdog calls a function if records are in flight and none is acknowledged for a while.
// It does not time each record, because a throttled producer has a long queue.
type watchdog struct {
	timeout time.Duration
	timer   *time.Timer

	mu       sync.Mutex
	inFlight int
}

func newWatchdog(timeout time.Duration, expired func()) *watchdog {
	// Create a stopped timer. The first record starts it.
	w := &watchdog{timeout: timeout, timer: time.AfterFunc(time.Hour, expired)}
	w.timer.Stop()
	return w
}

// sent counts a record as in flight.
func (w *watchdog) sent() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.inFlight++; w.inFlight == 1 {
		w.timer.Reset(w.timeout)
	}
}

// completed calls report, which prints a record's result, and counts the record as no longer in
// flight. The timer is stopped while report runs, because printing can block, for example when the
// output goes to a pager such as less.
func (w *watchdog) completed(report func()) {
	w.timer.Stop()
	report()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.inFlight--; w.inFlight > 0 {
		w.timer.Reset(w.timeout)
	}
}
