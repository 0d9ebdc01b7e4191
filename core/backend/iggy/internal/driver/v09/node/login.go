package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/frame"
)

// Login authenticates on a separate connection and closes it. The server replicates a
// login like any metadata change. A refusal wraps a *frame.Eviction.
func (p *Pool) Login(ctx context.Context, credentials codec.Credentials) error {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.ConnectTimeout)
	defer cancel()
	c, err := p.connect(ctx, func(c *conn) error { return c.register(credentials) })
	if err == nil {
		c.shutdown()
	}
	return err
}

// connect dials within the connect timeout, and runs a handshake until ctx ends.
func (p *Pool) connect(ctx context.Context, handshake func(*conn) error) (*conn, error) {
	dialing, cancel := context.WithTimeout(ctx, p.cfg.ConnectTimeout)
	defer cancel()
	socket, err := p.dialer.Dial(dialing)
	if err != nil {
		return nil, err
	}
	c := newConn(socket, p.cfg.MaxReplyBytes)
	defer context.AfterFunc(ctx, func() { c.close(transport.ErrTimeout) })()
	if err := handshake(c); err != nil {
		c.shutdown()
		return nil, err
	}
	return c, nil
}

// open creates a connection for the pool. Logins run one at a time, because hashing a
// password blocks the server thread that also serves messages.
func (p *Pool) open(ctx context.Context) (*conn, error) {
	select {
	case p.loginPermit <- struct{}{}:
		defer func() { <-p.loginPermit }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	attempt, end := p.loginTimeout.Begin(ctx, p.cfg.ConnectTimeout)
	c, err := p.connect(attempt, func(c *conn) error {
		if err := c.register(p.Credentials()); err != nil {
			return err
		}
		return c.learnPeer()
	})
	end()
	if err == nil {
		return c, nil
	}
	if err = p.explain(err); !p.state.hasBeenUp() {
		err = p.diagnose(ctx, err)
	}
	return nil, err
}

// diagnose looks for a wrong setting behind a failure at startup.
func (p *Pool) diagnose(ctx context.Context, err error) error {
	if errors.Is(err, transport.ErrTimeout) {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if p.dialer.Ping08(ctx) == nil {
			return &driver.ConfigError{Key: "iggy.protocol", Cause: fmt.Errorf("the server at %s is Iggy 0.8", p.cfg.Address)}
		}
	}
	return p.dialer.Diagnose(ctx, err)
}

// Credentials returns those of the pool's own connections.
func (p *Pool) Credentials() codec.Credentials {
	return codec.Credentials{Username: p.cfg.Username, Password: p.cfg.Password, Token: p.cfg.Token}
}

func (c *conn) register(credentials codec.Credentials) error {
	request := codec.Register(codec.Protocol, credentials)
	response, err := c.roundTrip(request, nil)
	clear(request.Frame)
	if err != nil {
		return err
	}
	payload, err := response.Result()
	if err != nil {
		return err
	}
	session, err := codec.DecodeSession(payload)
	c.sender.Session = session.ID
	return BadReply(err)
}

// learnPeer asks for the connection's address as the server sees it, which differs from
// the local one behind address translation.
func (c *conn) learnPeer() error {
	response, err := c.roundTrip(codec.GetMe(), nil)
	if err != nil || response.Status != 0 {
		return err
	}
	c.peer, err = codec.DecodeMe(response.Body)
	return BadReply(err)
}

// Result returns the payload of a response to a write other than a send. The error is
// the server's, or wraps driver.ErrBadReply.
func (r Response) Result() ([]byte, error) {
	if r.Status != 0 {
		return nil, codec.StatusError(r.Status)
	}
	status, payload, err := codec.Result(r.Body)
	if err != nil {
		return nil, BadReply(err)
	}
	return payload, codec.StatusError(status)
}

// BadReply wraps a decoder's error in driver.ErrBadReply. It returns nil for nil.
func BadReply(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", driver.ErrBadReply, err)
}

// explain makes the failures of a login final that a retry cannot fix.
func (p *Pool) explain(err error) error {
	if errors.Is(err, frame.ErrMalformed) {
		return &driver.ConfigError{Key: "iggy.protocol", Cause: fmt.Errorf("the server at %s does not speak the protocol of Iggy 0.9", p.cfg.Address)}
	}
	eviction, ok := errors.AsType[*frame.Eviction](err)
	if !ok {
		return err
	}
	switch eviction.Reason {
	case frame.IncompatibleProtocol:
		return Unsupported(p.cfg.Address, eviction)
	case frame.MalformedLogin:
		return &driver.UnsupportedError{Address: p.cfg.Address, Found: "a protocol with an unknown login"}
	case frame.InvalidCredentials, frame.InvalidToken, frame.UserInactive:
		key := "iggy.username, iggy.password"
		if p.cfg.Token != "" {
			key = "iggy.token"
		}
		return &driver.ConfigError{Key: key, Cause: fmt.Errorf("the Iggy server at %s refuses the login: %w", p.cfg.Address, eviction)}
	}
	return err
}

// Unsupported describes a server that refused the protocol version.
func Unsupported(address string, refusal *frame.Eviction) error {
	found := "protocol " + refusal.Max.String()
	if refusal.Max > codec.Protocol {
		found += " (Iggy 0.10 or later)"
	}
	return &driver.UnsupportedError{Address: address, Found: found}
}
