package node

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/frame"
)

const (
	// maxWaits is below the server's default of 64 for a session, which abandoned waits also count against.
	maxWaits = 56
	// maxWaitBody is how much of a response is kept. That covers its table; messages follow.
	maxWaitBody = 64 << 10
	// redialInterval is the least time between two logins for waiting polls.
	redialInterval = 2 * time.Second
	// logoutTimeout limits the logout when the pool closes.
	logoutTimeout = time.Second
)

var errNoWaiting = errors.New("no capacity for a waiting poll")

// Wait sends a waiting poll that takes up to the given time. All of a node's waiting polls share
// one connection outside the pool, which the first one opens.
func (p *Pool) Wait(ctx context.Context, r codec.Request, wait time.Duration) ([]codec.Waited, error) {
	select {
	case p.waiter.permits <- struct{}{}:
		defer func() { <-p.waiter.permits }()
	default:
		return nil, errNoWaiting
	}
	c, err := p.waiter.connect(ctx, p.protocol)
	if err != nil {
		return nil, err
	}
	response, err := c.roundTrip(ctx, sealed(r), wait+codec.WaitMargin+p.cfg.RequestTimeout)
	if err != nil {
		return nil, err
	}
	if err := codec.StatusError(response.Status); err != nil {
		if verdict, _ := p.Judge(nil, response); verdict != pool.Answered {
			_ = c.socket.Close()
		}
		return nil, err
	}
	return codec.DecodeWaited(response.Body)
}

// waiter owns the connection for a node's waiting polls.
type waiter struct {
	permits chan struct{}

	mu       sync.Mutex // held while it connects
	conn     *sharedConn
	dialedAt time.Time
	closed   bool
}

func (w *waiter) connect(ctx context.Context, p protocol) (*sharedConn, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.conn != nil && !w.conn.isClosed() {
		return w.conn, nil
	}
	if w.closed || time.Since(w.dialedAt) < redialInterval {
		return nil, errNoWaiting
	}
	defer func() { w.dialedAt = time.Now() }()
	dialer, err := transport.NewDialer(p.cfg.Address, p.cfg.TLS)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, p.cfg.ConnectTimeout)
	defer cancel()
	socket, err := dialer.Dial(ctx)
	if err != nil {
		return nil, err
	}
	c := &sharedConn{socket: socket, session: p.newSession(p.Credentials()), awaited: map[uint64]chan pool.Response{}, closed: make(chan struct{})}
	go c.read()
	if err := c.session.register(c.within(ctx, p.cfg.ConnectTimeout)); err != nil {
		c.shutdown()
		return nil, err
	}
	w.conn = c
	return c, nil
}

func (w *waiter) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed = true; w.conn != nil {
		_ = w.conn.session.logOut(w.conn.within(context.Background(), logoutTimeout)) // otherwise it expires
		w.conn.shutdown()
	}
}

// sharedConn has many reads in flight, and matches responses by their request numbers. It sends no
// pings. Without waiting polls, the server ends its session.
type sharedConn struct {
	socket net.Conn
	closed chan struct{} // closed when the reading goroutine has returned

	writing sync.Mutex // guards the session's request number
	session *session

	mu      sync.Mutex
	awaited map[uint64]chan pool.Response
}

func (c *sharedConn) within(ctx context.Context, timeout time.Duration) roundTripper {
	return func(request []byte) (pool.Response, error) { return c.roundTrip(ctx, request, timeout) }
}

// roundTrip closes the connection after the timeout. If ctx ends, it only abandons the request.
func (c *sharedConn) roundTrip(ctx context.Context, request []byte, timeout time.Duration) (pool.Response, error) {
	timer := time.AfterFunc(timeout, func() { _ = c.socket.Close() })
	defer timer.Stop()
	response := make(chan pool.Response, 1)
	c.writing.Lock()
	number := c.session.Seal(request)
	c.mu.Lock()
	c.awaited[number] = response
	c.mu.Unlock()
	_, err := c.socket.Write(request)
	c.writing.Unlock()
	defer c.take(number)
	if err != nil {
		_ = c.socket.Close()
	}
	select {
	case r := <-response:
		return r, nil
	case <-c.closed:
		return pool.Response{}, driver.Unavailable(net.ErrClosed)
	case <-ctx.Done():
		return pool.Response{}, ctx.Err()
	}
}

// take removes and returns the channel for a response, or nil.
func (c *sharedConn) take(number uint64) chan pool.Response {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer delete(c.awaited, number)
	return c.awaited[number]
}

// read delivers responses until the connection fails.
func (c *sharedConn) read() {
	defer close(c.closed)
	defer func() { _ = c.socket.Close() }()
	for in := bufio.NewReader(c.socket); ; {
		header := make([]byte, frame.HeaderSize)
		if _, err := io.ReadFull(in, header); err != nil {
			return
		}
		reply, err := frame.ParseReply(header)
		if err != nil {
			return
		}
		body := make([]byte, min(reply.BodySize, maxWaitBody))
		if _, err := io.ReadFull(in, body); err != nil {
			return
		}
		if response := c.take(reply.Number); response != nil {
			response <- pool.Response{Status: reply.Status, Header: header, Body: body}
		}
		if _, err := io.CopyN(io.Discard, in, reply.BodySize-int64(len(body))); err != nil {
			return
		}
	}
}

func (c *sharedConn) isClosed() bool {
	select {
	case <-c.closed:
		return true
	default:
		return false
	}
}

func (c *sharedConn) shutdown() {
	_ = c.socket.Close()
	<-c.closed
}
