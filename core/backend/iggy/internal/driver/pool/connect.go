package pool

import (
	"cmp"
	"context"
	"net"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
)

// diagnoseInterval is the least time between two searches for a wrong setting, which open extra connections.
const diagnoseInterval = 5 * time.Second

// Use opens a session on a connection outside the lanes, and calls f unless it is nil. It ends
// the session unless f fails. The connection closes when Use returns or ctx ends. No request
// timeout applies.
func (p *Pool) Use(ctx context.Context, session Session, f func(*Conn) error) error {
	c, err := p.connect(ctx, session, false)
	if err != nil {
		return err
	}
	defer c.shutdown()
	defer context.AfterFunc(ctx, func() { c.close(transport.ErrTimeout) })()
	if f != nil {
		if err := f(c); err != nil {
			return err
		}
	}
	session.Close(c)
	if socket, ok := c.socket.(interface{ CloseWrite() error }); ok {
		_ = socket.CloseWrite() // a server logs an error for a TLS connection that ends without an alert
	}
	return nil
}

// Dial opens a socket to the server within the connect timeout.
func (p *Pool) Dial(ctx context.Context) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.ConnectTimeout)
	defer cancel()
	return p.dialer.Dial(ctx)
}

// connect dials the server and authenticates, unless ctx ends first. With extendTimeouts, the pool's requests get
// more time while the login runs.
func (p *Pool) connect(ctx context.Context, session Session, extendTimeouts bool) (*Conn, error) {
	socket, err := p.Dial(ctx)
	if err != nil {
		return nil, err
	}
	c := newConn(socket, p.protocol, session, p.cfg.MaxReplyBytes)
	defer context.AfterFunc(ctx, func() { c.close(transport.ErrTimeout) })()
	if extendTimeouts {
		defer p.timeouts.beginLogin()()
	}
	peer, err := session.Open(c)
	if err != nil {
		c.shutdown()
		return nil, err
	}
	c.peer = cmp.Or(peer, c.peer)
	return c, nil
}

// open creates a connection for a lane. The caller holds the login permit.
func (p *Pool) open(ctx context.Context, session Session) (*Conn, error) {
	attempt, end := p.logins.begin(ctx, p.cfg.ConnectTimeout)
	c, err := p.connect(attempt, session, p.opts.LoginsBlock)
	end(err)
	if err != nil && transport.Diagnosable(err) && !p.state.hasBeenUp() {
		p.diagnoses.Do(func() {
			if p.opts.Diagnose != nil {
				err = p.opts.Diagnose(ctx, p.dialer, err)
			}
			err = p.dialer.Diagnose(ctx, err)
		})
	}
	return c, err
}
