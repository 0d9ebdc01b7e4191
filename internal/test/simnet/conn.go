package simnet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"
)

// BufferSize is how many unread bytes make a writer wait.
const BufferSize = 4 << 20

// packetSize is how many bytes arrive at once on a narrow link, which is one whose rate Network.Narrow limits.
const packetSize = 64 << 10

// stream is one direction of a connection.
type stream struct {
	sender             *Process
	link               *link
	segments           []segment
	size               int
	readable, writable chan struct{}
	broken             bool
	// busyUntil is when a narrow link has carried the last segment.
	busyUntil time.Time
}

// segment is the bytes of one write, or on a narrow link, of one packet of it. Without bytes, it is the end of the stream.
type segment struct {
	data []byte
	due  time.Time
	// paused means that the sender was paused when it wrote.
	paused bool
}

func newStream(sender *Process, l *link) *stream {
	return &stream{sender: sender, link: l, readable: make(chan struct{}, 1), writable: make(chan struct{}, 1)}
}

func (s *stream) send(data []byte) {
	if len(s.segments) == 0 {
		signal(s.readable)
	}
	s.size += len(data)
	due, paused := time.Now().Add(s.sender.network.transit(s.link)), s.sender.paused.count > 0
	if s.link.rate == 0 || data == nil {
		s.segments = append(s.segments, segment{data, due, paused})
		return
	}
	if s.busyUntil.Before(due) {
		s.busyUntil = due
	}
	for packet := range slices.Chunk(data, packetSize) {
		s.busyUntil = s.busyUntil.Add(time.Duration(len(packet)) * time.Second / time.Duration(s.link.rate))
		s.segments = append(s.segments, segment{packet, s.busyUntil, paused})
	}
}

// next returns the first segment if it has arrived. Otherwise it returns when to look again,
// or the zero time if only an event can change that.
func (s *stream) next() (_ *segment, due time.Time) {
	if len(s.segments) == 0 {
		return nil, time.Time{}
	}
	switch first := &s.segments[0]; {
	case time.Now().Before(first.due):
		return nil, first.due
	case s.link.cut.holds(first.due): // the link was cut before the segment arrived, and has not healed
		return nil, time.Time{}
	case first.paused && s.sender.killed:
		// The goroutines of a paused process go on, but a real one would not have written this. It was killed before it
		// could, so the receiver sees only the end of the stream.
		return &segment{}, time.Time{}
	case first.paused && s.sender.paused.count > 0: // a real process would write it only after the pause
		return nil, time.Time{}
	default:
		return first, time.Time{}
	}
}

func (s *stream) reset() { s.segments, s.size, s.broken = nil, 0, true }

// conn is one end of a connection.
type conn struct {
	process                     *Process
	local, remote               netip.AddrPort
	in, out                     *stream
	readDeadline, writeDeadline time.Time
	dialed                      bool // this end has opened it
	closed                      bool
}

// failure returns the error that ends a read or a write.
func (c *conn) failure(deadline time.Time) error {
	switch {
	case c.closed:
		return net.ErrClosed
	case !deadline.IsZero() && !time.Now().Before(deadline):
		return os.ErrDeadlineExceeded
	case c.in.broken:
		return syscall.ECONNRESET
	}
	return nil
}

func (c *conn) Read(b []byte) (int, error) {
	n := c.process.network
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		if err := c.failure(c.readDeadline); err != nil {
			return 0, opError("read", err)
		}
		first, due := c.in.next()
		switch {
		case first == nil || c.process.paused.count > 0:
			if due.IsZero() || !c.readDeadline.IsZero() && c.readDeadline.Before(due) {
				due = c.readDeadline
			}
			n.wait(c.in.readable, due)
		case first.data == nil:
			return 0, io.EOF
		default:
			read := copy(b, first.data)
			if first.data = first.data[read:]; len(first.data) == 0 {
				c.in.segments = c.in.segments[1:]
			}
			c.in.size -= read
			signal(c.in.writable)
			return read, nil
		}
	}
}

func (c *conn) Write(b []byte) (written int, _ error) {
	n := c.process.network
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		if err := c.failure(c.writeDeadline); err != nil {
			return written, opError("write", err)
		}
		if part := min(len(b)-written, BufferSize-c.out.size); part > 0 {
			c.out.send(bytes.Clone(b[written : written+part]))
			written += part
		}
		if written == len(b) {
			return written, nil
		}
		if first, _ := c.in.next(); first != nil && first.data == nil {
			return written, opError("write", syscall.EPIPE)
		}
		n.wait(c.out.writable, c.writeDeadline)
	}
}

func (c *conn) Close() error { return c.update(c.close) }

func (c *conn) close() {
	if c.closed {
		return
	}
	c.closed = true
	delete(c.process.network.conns, c)
	c.out.send(nil)
	c.in.segments, c.in.size = nil, 0
	signal(c.in.writable)
}

// update changes the connection, and wakes its reader and its writer.
func (c *conn) update(apply func()) error {
	c.process.network.mu.Lock()
	defer c.process.network.mu.Unlock()
	apply()
	signal(c.in.readable)
	signal(c.out.writable)
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	return c.update(func() { c.readDeadline, c.writeDeadline = t, t })
}
func (c *conn) SetReadDeadline(t time.Time) error  { return c.update(func() { c.readDeadline = t }) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.update(func() { c.writeDeadline = t }) }
func (c *conn) LocalAddr() net.Addr                { return net.TCPAddrFromAddrPort(c.local) }
func (c *conn) RemoteAddr() net.Addr               { return net.TCPAddrFromAddrPort(c.remote) }
