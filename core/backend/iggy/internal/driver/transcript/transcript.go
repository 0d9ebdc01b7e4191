// Package transcript describes the exchanges with an Iggy server, for a bug report about a server that
// the developers cannot run.
//
// It writes the numbers in each header, and the status of a write. Passwords, tokens, names and
// records are all in the bodies, which it skips.
package transcript

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Transcript is a network.Network that dials through the operating system, and describes the traffic as a
// transport.Observer. It is safe for concurrent use.
type Transcript struct {
	began       time.Time
	connections atomic.Int64

	mu  sync.Mutex
	out io.Writer
}

// New returns a transcript that writes its lines to out.
func New(out io.Writer) *Transcript { return &Transcript{began: time.Now(), out: out} }

// Note adds a line. t may be nil.
func (t *Transcript) Note(format string, args ...any) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	_, _ = fmt.Fprintf(t.out, "%8.3f %s\n", time.Since(t.began).Seconds(), fmt.Sprintf(format, args...)) // the test goes on without it
}

// Dial implements network.Network.
func (t *Transcript) Dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// Listen implements network.Network. A client does not listen.
func (t *Transcript) Listen(string) (net.Listener, error) { return nil, errors.ErrUnsupported }

// Observe returns a connection whose exchanges are described.
func (t *Transcript) Observe(c net.Conn) net.Conn {
	number := t.connections.Add(1)
	t.Note("#%d connected to %s", number, c.RemoteAddr())
	return &conn{Conn: c, note: func(line string) { t.Note("#%d %s", number, line) }}
}

// conn is an observed connection. Its first request shows which protocol it has.
type conn struct {
	net.Conn
	note func(line string)

	mu                  sync.Mutex
	requests, responses *stream // nil before the first request
	ended               bool
}

func (c *conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	if c.requests == nil {
		c.requests, c.responses = streamsFor(p)
	}
	c.requests.feed(p, c.note)
	c.mu.Unlock()
	return c.Conn.Write(p)
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.responses != nil {
		c.responses.feed(p[:n], c.note)
	} else if n > 0 {
		c.note(fmt.Sprintf("< %d bytes before any request", n))
	}
	if err != nil {
		c.end("ended: " + err.Error())
	}
	return n, err
}

func (c *conn) Close() error {
	c.mu.Lock()
	c.end("closed")
	c.mu.Unlock()
	return c.Conn.Close()
}

// end notes the first reason for the end of the connection; mu is held.
func (c *conn) end(reason string) {
	if c.ended {
		return
	}
	c.ended = true
	if c.responses != nil && len(c.responses.head) > 0 {
		c.note(c.responses.incomplete())
	}
	c.note(reason)
}
