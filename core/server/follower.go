package server

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// While a request is in flight, a second goroutine, the follower, can read the next one. That detects a disconnect,
// which cancels a waiting call, and it prefetches the next request.
//
// The connection's watch (watch.go) decides when a request is overdue and gets a follower. The follower marks its own
// request, a turn, as early until the old leader has sent its result on conn.ended. That channel has room for the one
// result. Whoever needs the result before follow does, receives it and sends it again.

const (
	// lookAhead is how long a request may be in flight before a follower starts
	// reading. Most finish sooner.
	lookAhead = 20 * time.Millisecond
	// throttledFor is how long a client still counts as throttled after a quota delay has ended. During that time,
	// its requests do not yield, and its large requests are not read early.
	throttledFor = time.Minute
)

// earlyMemory is the part of the memory budget, in bytes, for requests that are read while
// earlier ones are in flight. It is at most an eighth. A reservation that exceeds the rest always
// fails, so the rest must fit the largest frame and the most memory that handling it can take.
func earlyMemory(cfg Config) int64 {
	frame := int64(cfg.MaxFrameSize)
	return max(0, min(cfg.MemoryBudget/8, cfg.MemoryBudget-frame-max(frame, cfg.RequestMemory)))
}

// followIfOverdue runs on the watch's timer. If the current request is overdue, the timer's goroutine becomes the
// follower.
func (c *conn) followIfOverdue() {
	if c.watch.timerFired(c.age) {
		c.in.Detach() // the in-flight request may be in the reader's buffer
		c.follow(0)
	}
}

// followIfLarge starts a follower immediately for a large encrypted request, so that another
// CPU decrypts the next one while this one is stored. Plaintext connections gain
// nothing from this.
func (c *conn) followIfLarge(t *turn) {
	// A frame above freeMemory is never in the reader's buffer, so the reader needs no Detach.
	if len(t.frame.Payload) > freeMemory && c.listener.transport != nil && c.known.Load() && c.watch.markOverdue() {
		go c.follow(lookAhead)
	}
}

// follow reads the next request while another goroutine still handles one. If the read fails, it cancels the
// in-flight request, but only after the duration left: the response may be almost ready, and the client may only have
// half-closed the connection.
func (c *conn) follow(left time.Duration) {
	t := &turn{conn: c, early: true}
	err := c.read(t)
	if err != nil {
		giveUp := time.AfterFunc(left, c.cancel)
		defer giveUp.Stop()
	}
	before := <-c.ended // the result of the previous request
	t.early = false
	// The previous request's error is the reason to close, unless the read has failed too and that error only reports
	// the disconnect.
	if before != nil && (err == nil || !c.gone(before)) {
		err = before
	}
	if err != nil {
		t.release()
		c.end(err)
		return
	}
	// Most other requests need less stack, and an idle connection should keep a small one.
	if t.is(kmsg.Fetch) {
		growStack()
	}
	c.run(t)
}

// prepareEarlyRead prepares to read a request while earlier ones are in flight, by charging it to earlyMemory. A
// large request of a recently throttled client waits for the earlier ones instead.
func (c *conn) prepareEarlyRead(t *turn) error {
	if t.size > freeMemory && c.throttledLately() && !t.Ended() {
		return t.Wait()
	}
	t.lease.ReadEarly(t)
	return nil
}

// throttledLately reports whether the client has been throttled in the last minute.
func (c *conn) throttledLately() bool {
	until := time.Duration(c.mutedUntil.Load())
	return until != 0 && c.age()-until < throttledFor
}

// Ended implements guard.Before while a request is read: it reports whether the requests before
// it have ended.
func (t *turn) Ended() bool {
	if t.early {
		select {
		case err := <-t.conn.ended:
			t.conn.ended <- err // follow also receives it
		default:
			return false
		}
	}
	return t.conn.pipeline.last().Ended()
}

// Wait implements guard.Before: it waits for the earlier requests and any throttling that they
// caused, and returns their error. That time does not count towards the read timeout.
func (t *turn) Wait() (err error) {
	waits := !t.Ended() || t.conn.mutedFor() > 0
	if t.early {
		err = <-t.conn.ended
		t.conn.ended <- err // follow also receives it
	}
	if err == nil {
		err = t.conn.pipeline.last().Wait()
	}
	if err == nil {
		t.conn.awaitUnmuted()
	}
	if waits {
		t.conn.readWithin(time.Now(), t.size)
	}
	return err
}
