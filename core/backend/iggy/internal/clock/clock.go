package clock

import (
	"context"
	"sync"
	"time"
)

// This file estimates the server's time from the journal's last write. Three clocks are involved: that of the
// gateway that sent the write (Write.Sent), the server's (Write.Appended), and this gateway's own (Clock.now).
// The first and the last are the same clock if this gateway holds the journal.

const (
	// Interval is the time between two calls of Sync, and the longest between two journal writes.
	Interval = 5 * time.Second
	// negligible is the skew below which the estimate is reliable at once; see Clock.Reliable.
	negligible = 2 * time.Second
	// The server's clock counts as standing still if it advances by less than the elapsed time divided by
	// stalledShare. It never stops entirely, because Iggy adds 1 µs for each write.
	stalledShare = 50
	// precision hides the difference between readings of the wall clock and the monotonic one.
	precision = 100 * time.Millisecond
)

// Write is a message with the time at which it was sent, by its writer's clock, and the time at
// which it was appended, by the server's.
type Write struct{ Sent, Appended time.Time }

// Clock estimates the server's time. It is safe for concurrent use.
type Clock struct {
	now    func() time.Time
	latest func(context.Context) (Write, error)

	mu     sync.Mutex
	synced time.Time // when the last successful Sync began
	write  Write     // the latest write that Sync has seen
	// at is when write was appended, by the gateway's clock. It has a monotonic reading, so setting
	// that clock does not move the estimate of the server's time.
	at time.Time
	// running is true if the server's clock has advanced between the last two writes.
	running bool
}

// New returns a clock. latest returns a recent write, or the zero value if there is none.
func New(now func() time.Time, latest func(context.Context) (Write, error)) *Clock {
	return &Clock{now: now, latest: latest}
}

// Sync updates the estimate.
func (c *Clock) Sync(ctx context.Context) error {
	began := c.now()
	w, err := c.latest(ctx)
	if err != nil || w.Appended.IsZero() { // a server that fails to read the journal may show it as empty
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.synced.IsZero() {
		c.synced = began
	}
	if now := c.now(); !w.Appended.Equal(c.write.Appended) || !w.Sent.Equal(c.write.Sent) {
		// This is a new write. age is how long ago it was appended, which has to be estimated.
		//
		// The append came after the send, so age lies between 0 and now-Sent. Within that range, choose the value that
		// is closest to now-Appended, which would be right if the clocks agreed. Say that it is 12:00:10, and the write
		// was sent at 12:00:07. If the server has stamped it 12:00:08, age is 2 s, and there is no skew. If it has
		// stamped it 11:59:00, age is 3 s, and the server is 67 s behind.
		//
		// That needs a Sent that fits our clock. A new write was sent around the previous Sync or later. If it seems
		// over an Interval older, its writer's clock differs from ours, and age stays 0. Records then seem up to an
		// Interval younger than they are, but never older.
		var age time.Duration
		if w.Sent.After(c.synced.Add(-Interval)) {
			age = max(0, min(now.Sub(w.Sent), now.Sub(w.Appended)))
		}
		// at is zero at the first write, when there is no earlier one to compare with.
		c.running = !c.at.IsZero() && w.Appended.Sub(c.write.Appended) >= w.Sent.Sub(c.write.Sent)/stalledShare
		c.write, c.at = w, now.Add(-age)
	}
	c.synced = began
	return nil
}

// ServerAhead returns how far the server's clock is ahead. It is negative if that is behind.
func (c *Clock) ServerAhead() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.skew()
}

// skew is ServerAhead for a caller that holds mu. It is 0 until Sync has seen a write.
func (c *Clock) skew() time.Duration {
	if c.at.IsZero() {
		return 0
	}
	now := c.now()
	return c.write.Appended.Add(now.Sub(c.at)).Sub(now).Truncate(precision)
}

// Reliable reports whether records may be hidden because of their age. A clock that differs from
// the gateway's must be seen to run first. After Iggy 0.9's clock is set back, the journal's append
// times stand still until it has caught up, while new partitions get the new time.
func (c *Clock) Reliable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.synced.IsZero() && (c.running || c.skew().Abs() < negligible)
}

// ServerTimeBefore returns an append time in µs that the server's clock had passed at a moment, or 0 if that is
// unknown.
func (c *Clock) ServerTimeBefore(ctx context.Context, moment time.Time) uint64 {
	if !c.Confirm(ctx) {
		return 0
	}
	return c.before(moment)
}

// ServerTimeAfter returns an append time in µs that the server's clock had not reached at a moment, by the best
// estimate that there is.
func (c *Clock) ServerTimeAfter(ctx context.Context, moment time.Time) uint64 {
	c.Confirm(ctx)
	return c.before(moment.Add(2 * negligible)) // this turns the margin around
}

// Precedes reports whether an append time in µs certainly lies before a moment. It sends no request.
func (c *Clock) Precedes(appended uint64, moment time.Time) bool {
	return !moment.IsZero() && c.Reliable() && appended < c.before(moment)
}

// before converts a moment into the server's time in µs, and subtracts a margin for the error of the estimate.
//
// The result is the server's present time, less the time that has passed since moment. moment is a reading of
// time.Now, and not of c.now, which can be replaced. So time.Since measures that time.
func (c *Clock) before(moment time.Time) uint64 {
	return uint64(c.now().Add(c.ServerAhead() - time.Since(moment) - negligible).UnixMicro()) // #nosec G115 -- after 1970
}

// Confirm is Reliable, after a Sync if that is needed.
func (c *Clock) Confirm(ctx context.Context) bool {
	return c.Reliable() || c.Sync(ctx) == nil && c.Reliable()
}

// ServerBehindMs returns how far the server's clock is behind in ms, or 0 if it is not.
func (c *Clock) ServerBehindMs() int64 { return max(0, -c.ServerAhead().Milliseconds()) }

// LocalMs converts an append time in µs to the gateway's time in ms.
func (c *Clock) LocalMs(appended uint64) int64 {
	return int64(appended/1000) - c.ServerAhead().Milliseconds()
}
