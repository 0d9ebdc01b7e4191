package server

import (
	"sync/atomic"
	"time"
)

// watch detects a request that has been in flight for longer than lookAhead. Such a request is overdue, and gets a
// follower (follower.go).
//
// On a busy connection, the timer stays set between requests, and fires about every lookAhead. Setting and stopping
// it for each request would make the runtime scan the timers of all connections every lookAhead.
//
// A connection is quiet if its requests begin more than lookAhead apart. It has to set the timer for each request
// anyway. It also stops the timer after each, which saves the goroutine that the timer would start.
type watch struct {
	timer *time.Timer
	// began is the in-flight request's start time, in nanoseconds since opened plus
	// one; 0 if there is none.
	began atomic.Int64
	armed atomic.Bool // the timer is set

	// Only begins and ends use these.
	previous time.Duration // the start time of the latest request
	quiet    bool
}

// overdue is the value of began once a request is marked as slow.
const overdue = -1

// begins records the start of a request.
func (w *watch) begins(now time.Duration) {
	w.quiet = now-w.previous > lookAhead
	w.previous = now
	w.began.Store(int64(now) + 1)
	if !w.armed.Swap(true) {
		w.timer.Reset(lookAhead)
	}
}

// markOverdue marks the in-flight request as overdue without waiting for the timer. It returns false if there is no
// request, or if it was already overdue. After true, the caller must start the follower.
func (w *watch) markOverdue() bool {
	began := w.began.Load()
	return began > 0 && w.began.CompareAndSwap(began, overdue)
}

// ends records the end of a request, and reports whether it was overdue.
func (w *watch) ends() bool {
	if w.quiet && w.timer.Stop() {
		w.armed.Store(false)
	}
	return w.began.Swap(0) == overdue
}

// timerFired is called by the timer. It returns true once for each request that becomes
// overdue.
func (w *watch) timerFired(now func() time.Duration) bool {
	for {
		began := w.began.Load()
		if began <= 0 { // no request, or already reported
			w.armed.Store(false)
			// A request may have begun between the load and the store above. It saw armed as true and did not set the
			// timer, so this call must watch it. But if armed is true again, a request began after the store and has
			// set the timer itself.
			if w.began.Load() <= 0 || w.armed.Swap(true) {
				return false
			}
			continue
		}
		if left := lookAhead - (now() - time.Duration(began-1)); left > 0 {
			w.timer.Reset(left)
			return false
		}
		if w.began.CompareAndSwap(began, overdue) {
			w.armed.Store(false)
			return true
		}
	}
}

// HungUp implements requests.Socket.
func (c *conn) HungUp() bool { return hungUp(c.socket.Conn) }
