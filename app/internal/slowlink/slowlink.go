// Package slowlink lets a Kafka client work over a slow link. franz-go allows a fixed time for writing a whole request, and
// another for reading a whole response. If the link needs longer, it reconnects and transfers the same bytes again, for
// ever. [Wrap] applies those times to the broker's silence instead.
//
// For a response that is easy, because each byte that arrives shows progress. An upload shows none: the kernel or a
// proxy may still hold megabytes when Write returns, and the broker says nothing until it has them all. So the silence
// begins only when the oldest unanswered request should have arrived. That time is estimated from the connection's last
// large request, so it is short on a fast link. If the link then becomes much slower, one request times out, and its
// retry gets a new connection, which assumes the lowest rate.
//
// A deadline is always moved before it expires, because TLS cannot resume a write that has timed out.
package slowlink

import (
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"
)

const (
	// minUploadRate is the lowest rate that a connection is assumed to have, in bytes per second. It is a share of
	// 1 Mbit/s, because a migration's workers upload at the same time.
	minUploadRate = 16 << 10
	// maxSlowdown is how many times slower than the last measured upload the next one may be.
	maxSlowdown = 8
	// minMeasuredBytes is the size of the smallest request whose duration says something about the link's rate.
	minMeasuredBytes = 64 << 10
)

// slowLinkConn is a connection to a broker whose deadlines limit each silence, and not a whole transfer. A deadline in
// the past still interrupts at once, which is how franz-go cancels. Each Write must be one request that gets a response.
type slowLinkConn struct {
	net.Conn

	mu                        sync.Mutex
	readTimeout, writeTimeout time.Duration // not positive without a deadline, or after an interruption
	uploads                   uploads
	responses                 FrameSplitter
}

// Wrap makes the deadlines of a connection to a broker limit each silence. The client must not produce with acks=0.
func Wrap(conn net.Conn) net.Conn {
	c := &slowLinkConn{Conn: conn}
	c.responses.Handle = func([]byte) { c.uploads.answered() }
	return c
}

func (c *slowLinkConn) SetDeadline(deadline time.Time) error {
	return errors.Join(c.SetReadDeadline(deadline), c.SetWriteDeadline(deadline))
}

func (c *slowLinkConn) SetReadDeadline(deadline time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readTimeout = time.Until(deadline)
	if c.readTimeout > 0 {
		deadline = deadline.Add(c.uploads.timeLeft())
	}
	return c.Conn.SetReadDeadline(deadline)
}

func (c *slowLinkConn) SetWriteDeadline(deadline time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writeTimeout = time.Until(deadline)
	return c.Conn.SetWriteDeadline(deadline) // Write extends it, once the request's size is known
}

func (c *slowLinkConn) Write(request []byte) (int, error) {
	c.mu.Lock()
	c.uploads.add(len(request))
	c.renew(c.Conn.SetWriteDeadline, c.writeTimeout)
	c.mu.Unlock()
	return c.Conn.Write(request)
}

func (c *slowLinkConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n == 0 {
		return 0, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.responses.Feed(p[:n])
	c.renew(c.Conn.SetReadDeadline, c.readTimeout)
	c.renew(c.Conn.SetWriteDeadline, c.writeTimeout) // a write may be waiting behind earlier requests
	return n, err
}

// renew starts a timeout again. The caller must hold mu, so that it cannot undo an interruption.
func (c *slowLinkConn) renew(setDeadline func(time.Time) error, timeout time.Duration) {
	if timeout > 0 {
		_ = setDeadline(time.Now().Add(c.uploads.timeLeft() + timeout)) // the next Read or Write reports a closed connection
	}
}

// Close omits the closing alert of TLS while a request is unanswered. The alert would wait for up to five seconds
// behind the upload, and so delay Ctrl-C.
func (c *slowLinkConn) Close() error {
	c.mu.Lock()
	uploading := len(c.uploads.unanswered) > 0
	c.mu.Unlock()
	if encrypted, ok := c.Conn.(*tls.Conn); ok && uploading {
		return encrypted.NetConn().Close()
	}
	return c.Conn.Close()
}

// uploads estimates when the broker will have received a connection's oldest unanswered request.
type uploads struct {
	unanswered   []upload  // the oldest first
	oldestSince  time.Time // when the first of them became the oldest
	measuredRate float64   // in bytes per second; zero until a large request has been answered
}

type upload struct {
	bytes   int
	beganAt time.Time
}

func (u *uploads) add(bytes int) {
	now := time.Now()
	if len(u.unanswered) == 0 {
		u.oldestSince = now
	}
	u.unanswered = append(u.unanswered, upload{bytes, now})
}

// answered removes the oldest request, because a broker responds in order.
func (u *uploads) answered() {
	if len(u.unanswered) == 0 { // franz-go reports such a response
		return
	}
	oldest := u.unanswered[0]
	u.unanswered = u.unanswered[1:]
	u.oldestSince = time.Now()
	if oldest.bytes >= minMeasuredBytes {
		took := max(time.Since(oldest.beganAt), time.Millisecond)
		u.measuredRate = float64(oldest.bytes) / took.Seconds()
	}
}

// timeLeft returns how much longer the upload of the oldest request may take.
func (u *uploads) timeLeft() time.Duration {
	if len(u.unanswered) == 0 {
		return 0
	}
	rate := max(u.measuredRate/maxSlowdown, minUploadRate)
	return max(0, TransferTime(u.unanswered[0].bytes, rate)-time.Since(u.oldestSince))
}

// TransferTime returns how long a link needs for some bytes.
func TransferTime(bytes int, bytesPerSecond float64) time.Duration {
	return time.Duration(float64(bytes) / bytesPerSecond * float64(time.Second))
}
