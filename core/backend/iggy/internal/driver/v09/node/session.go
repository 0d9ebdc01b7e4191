package node

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/frame"
)

// session implements pool.Session. The server ends a session with its connection, so every
// connection registers as a new client.
type session struct {
	credentials codec.Credentials
	sender      frame.Sender
}

func (s *session) Open(c *pool.Conn) (peer string, err error) {
	var random [16 + 8]byte
	_, _ = rand.Read(random[:]) // never fails
	s.sender = frame.Sender{Client: [16]byte(random[:16])}
	request := sealed(codec.Register(codec.Protocol, s.credentials))
	response, err := c.RoundTrip(request)
	clear(request)
	if err != nil {
		return "", err
	}
	payload, err := Response(response).Result()
	if err != nil {
		return "", err
	}
	registered, err := codec.DecodeSession(payload)
	// With numbers from a random point between 2^61 and 2^62, a response that reaches the
	// wrong connection matches no request there.
	s.sender.Session, s.sender.Number = registered.ID, binary.LittleEndian.Uint64(random[16:])>>3|1<<61
	return "", driver.BadReply(err)
}

func (s *session) Seal(request []byte) uint64 {
	if s.sender.Session != 0 {
		s.sender.Number++
	}
	frame.SetSender(request, s.sender)
	return s.sender.Number
}

func (*session) Close(*pool.Conn) {}

// pooledSession is a session with the gateway's own credentials.
type pooledSession struct {
	session
	protocol protocol
}

// Open also asks for the connection's address as the server sees it, which differs from the
// local one behind address translation.
func (s *pooledSession) Open(c *pool.Conn) (peer string, err error) {
	if _, err := s.session.Open(c); err != nil {
		return "", s.protocol.explain(err)
	}
	response, err := c.RoundTrip(sealed(codec.GetMe()))
	if err != nil || response.Status != 0 {
		return "", err
	}
	peer, err = codec.DecodeMe(response.Body)
	return peer, driver.BadReply(err)
}

// diagnose recognizes server 0.8, which leaves a login unanswered.
func (p protocol) diagnose(ctx context.Context, dialer transport.Dialer, err error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if errors.Is(err, transport.ErrTimeout) && dialer.Ping08(ctx) == nil {
		return &driver.ConfigError{Key: "iggy.protocol", Cause: fmt.Errorf("the server at %s is Iggy 0.8", p.cfg.Address)}
	}
	return err
}

// explain makes the failures of a login final that a retry cannot fix.
func (p protocol) explain(err error) error {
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
