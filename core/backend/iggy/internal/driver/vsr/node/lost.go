package node

import (
	"context"
	"errors"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
)

// This file acts on the session of a lost write, which is one whose connection closed without a conclusive response.
// With server 0.9, the session can be revoked. With server 0.10, it can be continued, to repeat the write or to log
// out.
//
// A session is a client's identity at the server. The pool's connections wrap theirs in a pooledSession, which a
// pool.LostError then carries. Pool.Use opens a connection for either kind.

// Carried reports whether a lost write was sent to this pool's server.
func (p *Pool) Carried(lost *pool.LostError) bool {
	pooled, ok := lost.Session.(*pooledSession)
	return ok && pooled.protocol.cfg.Address == p.cfg.Address
}

// Revoke logs in to server 0.9 with the client ID of a lost write, which replaces that write's session.
func (p *Pool) Revoke(ctx context.Context, lost *pool.LostError) error {
	pooled, ok := lost.Session.(*pooledSession)
	if !ok {
		return ErrSessionEnded
	}
	successor := p.newSession(p.Credentials())
	successor.replaces = pooled.sender.Client
	ctx, cancel := context.WithTimeout(ctx, p.cfg.ConnectTimeout)
	defer cancel()
	return p.Use(ctx, successor, nil)
}

// With server 0.10, the session of a lost write can be continued through any node.

// Repeat sends a lost metadata write again. If the server gives its final result, Repeat logs out
// and returns that. work is as in Request. The error may be ErrSessionEnded or ErrPending.
func (p *Pool) Repeat(ctx context.Context, lost *pool.LostError, work time.Duration) (final Response, err error) {
	err = p.resume(ctx, lost, work, func(_ *session, c *pool.Conn) error {
		response, err := c.Repeat(lost)
		if err != nil {
			return err
		}
		final = Response(response)
		return final.finality(p.dialect)
	})
	return final, err
}

// LogOut ends the session of a lost write. It returns nil if that has ended already.
func (p *Pool) LogOut(ctx context.Context, lost *pool.LostError) error {
	err := p.resume(ctx, lost, 0, func(s *session, c *pool.Conn) error { return s.logOut(c.RoundTrip) })
	if errors.Is(err, ErrSessionEnded) {
		return nil
	}
	return err
}

// resume calls f on a new connection in the session of a lost write.
func (p *Pool) resume(ctx context.Context, lost *pool.LostError, work time.Duration, f func(*session, *pool.Conn) error) error {
	pooled, ok := lost.Session.(*pooledSession)
	if !ok || !pooled.resumable() {
		return ErrSessionEnded
	}
	pooled.bindOnly = true // if the server has ended the session, fail instead of logging in again
	ctx, cancel := context.WithTimeout(ctx, p.cfg.RequestTimeout+work)
	defer cancel()
	return p.Use(ctx, pooled.session, func(c *pool.Conn) error { return f(pooled.session, c) })
}

// Abandoned is a write with which a self-test simulates a lost response. Its response has arrived, and its connection
// was then closed without a logout.
type Abandoned struct {
	Response Response
	Lost     *pool.LostError
	// session is a copy, which still has its identity after a logout.
	session session
}

// Abandon sends a metadata write in a session of its own, and leaves that session open.
func (p *Pool) Abandon(ctx context.Context, r codec.Request) (a Abandoned, err error) {
	s := &pooledSession{p.newSession(p.Credentials()), p.protocol}
	err = p.Use(ctx, s, func(c *pool.Conn) error {
		response, err := c.Abandon(sealed(p.dialect.Stamp(r)))
		a.Response = Response(response)
		return err
	})
	// Conn.Abandon reports success as the *LostError that a lost response would have caused. Any other error is a failure.
	if !errors.As(err, &a.Lost) {
		return Abandoned{}, err
	}
	a.session = *s.session
	return a, nil
}

// Ended reports whether the server refuses to continue the session of an abandoned write.
// Otherwise it logs out.
func (p *Pool) Ended(ctx context.Context, a Abandoned) (bool, error) {
	a.session.bindOnly = true // continue the session, and do not log in again
	err := p.Use(ctx, &a.session, nil)
	if errors.Is(err, ErrSessionEnded) {
		return true, nil
	}
	return false, err
}
