package node

import (
	"bufio"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/frame"
)

// readBuffer lets a small response arrive in one system call. Larger bodies bypass it.
const readBuffer = 4 << 10

var (
	errServerClosed = errors.New("the Iggy server closed the connection")
	errClosed       = errors.New("the connection to the Iggy server was closed")
)

// Response is the server's response to a request.
type Response struct {
	// Status is an Iggy error code, or 0.
	Status uint32
	Body   []byte
}

// notSentError means that the server did not receive the whole request.
type notSentError struct{ error }

func (e notSentError) Unwrap() error { return e.error }

// conn is a connection with at most one request in flight: the server reorders pipelined
// requests, and a cluster drops some. A goroutine reads all the time, so an idle
// connection notices at once that the server has closed it.
type conn struct {
	socket   net.Conn
	maxReply int64
	sender   frame.Sender
	// peer is the address by which the server lists this connection.
	peer string

	awaited   atomic.Pointer[awaited]
	responses chan Response

	closing sync.Once
	cause   error         // valid once closed is closed
	closed  chan struct{} // closed by close
	drained chan struct{} // closed when the reading goroutine has returned
}

// awaited describes the request in flight.
type awaited struct {
	number uint64
	buf    []byte
}

func newConn(socket net.Conn, maxReply int64) *conn {
	c := &conn{
		socket: socket, maxReply: maxReply, peer: socket.LocalAddr().String(),
		responses: make(chan Response, 1), closed: make(chan struct{}), drained: make(chan struct{}),
	}
	var random [16 + 8]byte
	_, _ = rand.Read(random[:]) // never fails
	c.sender.Client = [16]byte(random[:16])
	// After a failover, a cluster can deliver a response to the wrong connection. With
	// numbers from a random point between 2^61 and 2^62, it matches no request there.
	c.sender.Number = binary.LittleEndian.Uint64(random[16:])>>3 | 1<<61
	go func() {
		defer close(c.drained)
		c.close(c.read())
	}()
	return c
}

// close never blocks. The first cause is kept.
func (c *conn) close(cause error) {
	c.closing.Do(func() {
		c.cause = cause
		close(c.closed)
		_ = c.socket.Close()
	})
}

// shutdown closes the connection and waits for its goroutine.
func (c *conn) shutdown() {
	c.close(errClosed)
	<-c.drained
}

// roundTrip sends a request and waits for its response, which it reads into buf if that
// is large enough. Only closing the connection interrupts it. After an error the
// connection is closed.
func (c *conn) roundTrip(request codec.Request, buf []byte) (Response, error) {
	c.sender.Number++
	from := c.sender
	if request.Command.Operation == frame.Register {
		from.Number = 0
	}
	frame.Seal(request.Frame, request.Command, from)
	c.awaited.Store(&awaited{number: from.Number, buf: buf})
	if _, err := c.socket.Write(request.Frame); err != nil {
		c.close(fmt.Errorf("writing to the Iggy server: %w", err))
		return Response{}, notSentError{c.cause}
	}
	select {
	case r := <-c.responses:
		return r, nil
	case <-c.drained:
	}
	select {
	case r := <-c.responses: // arrived just before the connection closed
		return r, nil
	default:
		return Response{}, c.cause
	}
}

// read delivers responses until the connection fails.
func (c *conn) read() error {
	in := bufio.NewReaderSize(c.socket, readBuffer)
	header := make([]byte, frame.HeaderSize)
	for {
		if _, err := io.ReadFull(in, header); err != nil {
			return readError(err)
		}
		reply, err := frame.ParseReply(header)
		switch {
		case errors.Is(err, frame.ErrMalformed):
			return fmt.Errorf("%w: %w", driver.ErrBadReply, err)
		case err != nil:
			return fmt.Errorf("the Iggy server ended the session: %w", err)
		case reply.BodySize > c.maxReply:
			return fmt.Errorf("%w: %d bytes", driver.ErrReplyTooLarge, reply.BodySize)
		}
		a := c.awaited.Load()
		if a == nil || a.number != reply.Number {
			if _, err := io.CopyN(io.Discard, in, reply.BodySize); err != nil {
				return readError(err)
			}
			continue
		}
		body, err := frame.ReadBody(in, a.buf, reply.BodySize)
		if err != nil {
			return readError(err)
		}
		c.awaited.Store(nil)
		c.responses <- Response{Status: reply.Status, Body: body}
	}
}

func readError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errServerClosed
	}
	return fmt.Errorf("reading from the Iggy server: %w", err)
}
