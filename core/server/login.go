package server

import (
	"context"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/wire"
)

const (
	// freeMemory is what each request may hold without being charged to the
	// memory budget, in bytes.
	freeMemory = 64 << 10
	// freeBeforeLogin replaces freeMemory until a client has sent its first request
	// and authenticated.
	freeBeforeLogin = 8 << 10
	// tokenHeader is the allowance in bytes, beyond the token, for a frame before
	// authentication: the header with the client ID, or the client's details in ApiVersions.
	tokenHeader = 4 << 10
)

// secure runs the transport handshake and creates the SASL session, if the
// listener requires them. The handshake and authentication share
// first_request_timeout, counted from the accept.
func (c *conn) secure() error {
	by := c.opened.Add(c.s.cfg.FirstRequestTimeout)
	if t := c.listener.transport; t != nil {
		ctx, cancel := context.WithDeadline(c.ctx, by)
		defer cancel()
		c.socket.readBy = by
		c.socket.finishBy(by)
		c.socket.turn = c.s.turnstile(ctx, c)
		nc, who, err := t.Secure(ctx, &c.socket)
		c.socket.turn.leave()
		if c.socket.turn.turns > 0 {
			c.opening = c.socket.turn.opening
		}
		c.socket.turn = nil
		c.socket.finished()
		if err != nil {
			return c.notSecure(ctx, err)
		}
		c.nc, c.caller.Principal = nc, who
	}
	limit := c.s.cfg.MaxFrameSize
	if c.listener.protocol.Login {
		c.caller.Session = c.s.with.logins.Session(security.Requester{
			Principal: c.caller.Principal, Host: c.caller.Host[1:], Listener: c.listener.cfg.Name,
		}, c.listener.cfg.Mechanisms)
		limit = min(limit, c.s.with.logins.MaxToken()+tokenHeader)
	}
	c.in = wire.NewReader(c.nc, &c.s.pool, limit)
	return nil
}

// notSecure classifies a handshake error.
func (c *conn) notSecure(ctx context.Context, err error) error {
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded), c.firstRequestDue():
		return errFirstRequestTimeout
	case c.gone(err):
		return err
	}
	return fmt.Errorf("%w: %w", errInsecure, err)
}

// tellAudit audits a connection that the server closed before its client was
// identified. The session audits failures within requests.
func (c *conn) tellAudit(err error) {
	if c.known.Load() {
		return
	}
	for _, told := range []error{errProxyHeader, errInsecure, errFirstRequestTimeout, wire.ErrFrameSize} {
		if errors.Is(err, told) {
			c.listener.tellAudit(c.caller.Host, err)
			return
		}
	}
}

// turnstile returns the connection's handshake limiter.
func (s *Server) turnstile(ctx context.Context, c *conn) *turnstile {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := security.NewQueue(computingEach(s.computing))
	if a := c.address; a != nil { // nil: it has been evicted, and closes soon
		if a.computing == nil {
			a.computing = own
		}
		own = a.computing
	}
	suspects := s.computing.Suspects
	return &turnstile{
		ctx: ctx, own: own, all: s.computing, opening: suspects.Opens(c.from),
		gone: func() bool { return hungUp(c.socket.Conn) },
		suspect: func() bool {
			suspect := suspects.Has(c.from)
			if suspect {
				s.metrics.suspected.Inc()
				s.tellSuspect(c)
			}
			return suspect
		},
	}
}

// tellSuspect logs a throttled address, at most once a minute.
func (s *Server) tellSuspect(c *conn) {
	s.toldSuspect.Do(func() {
		s.log.Warn("throttling handshakes from an IP address that repeatedly abandons or fails its connections",
			zap.String("listener", c.listener.cfg.Name), zap.Stringer("client", c.from))
	})
}

// loggedIn calls begins once the client has authenticated.
func (c *conn) loggedIn() {
	if !c.begun && c.caller.Session != nil && c.caller.Session.LoggedIn() {
		c.begins()
	}
}

// begins records that the client has sent its first request and authenticated.
func (c *conn) begins() {
	if c.begun {
		return
	}
	c.begun = true
	c.in.Limit(c.s.cfg.MaxFrameSize)
	c.comesIn()
}

// comesIn marks the client as identified. It is separate from begins because the reader
// notices a slow authentication only with the next request.
func (c *conn) comesIn() {
	if c.known.Swap(true) {
		return
	}
	user := c.caller.Principal
	if c.caller.Session != nil {
		user = c.caller.Session.Principal()
	}
	c.s.mu.Lock()
	c.user = user.String()
	c.s.places.spoke(c)
	c.s.mu.Unlock()
	c.s.with.observer.Admitted(c.listener.cfg.Name, c.from)
	if c.opening != nil {
		c.opening.Good()
	}
}

// stranger reports whether the client used a handshake permit and is not yet identified.
func (c *conn) stranger() bool { return c.opening != nil && !c.known.Load() }

// excuseSilence limits how long a connection without SASL counts as a stalled handshake while it
// waits for its first use. A pool of such connections would otherwise keep its address throttled
// for all of idle_timeout. A flood is still throttled, because its newer connections count.
//
// Until first_request_timeout has elapsed, it keeps the read deadline at or before that time, so that
// await calls it again.
func (c *conn) excuseSilence() {
	if !c.stranger() {
		return
	}
	due := c.opened.Add(c.s.cfg.FirstRequestTimeout)
	switch {
	case c.firstRequestDue():
		c.opening.Void()
	case due.Before(c.socket.readBy):
		c.socket.readBy = due
	}
}

// judge records the outcome of such a client's connection attempt.
func (c *conn) judge(err error) {
	if !c.stranger() {
		return
	}
	failed, dispatched := errors.AsType[*dispatch.Error](err)
	switch {
	case c.s.draining(), c.failedWithinLimit(), errors.Is(err, guard.ErrBudget), errors.Is(err, errLastResponse),
		errors.Is(err, security.ErrUnavailable), errors.Is(err, context.DeadlineExceeded),
		dispatched && levelOf(failed.Reason) > zap.DebugLevel:
		c.opening.Void()
	case dispatched, errors.Is(err, errLoginRefused), errors.Is(err, errInsecure), errors.Is(err, wire.ErrFrameSize):
		c.opening.Lost()
	default:
		c.opening.Left()
	}
}

// failedWithinLimit reports whether the client only had wrong credentials. The session limits
// those failures; throttling the address's handshakes would also delay its other clients.
func (c *conn) failedWithinLimit() bool {
	session, ok := c.caller.Session.(dispatch.LimitedSession)
	return ok && session.FailedWithinLimit()
}

// lease returns a memory budget lease for the next request.
func (c *conn) lease() guard.Lease {
	if !c.begun {
		return c.s.budget.LeaseAbove(freeBeforeLogin)
	}
	return c.s.budget.LeaseAbove(freeMemory)
}

// firstRequestDue reports whether first_request_timeout has elapsed since the accept.
func (c *conn) firstRequestDue() bool {
	return c.age() >= c.s.cfg.FirstRequestTimeout
}
