package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
)

// roundTripper seals and sends a request on some connection.
type roundTripper func(request []byte) (pool.Response, error)

// ask sends a request that manages the session, such as a login. It clears the request afterwards, because that may
// hold a secret. The error may be the server's.
func (roundTrip roundTripper) ask(r codec.Request) (Response, error) {
	response, err := roundTrip(sealed(r))
	clear(r.Frame)
	return Response(response), cmp.Or(err, codec.StatusError(response.Status))
}

// session implements pool.Session. Server 0.9 ends a session with its connection. A session of
// server 0.10 lasts until its logout, or until it expires, and other connections can continue it.
type session struct {
	dialect     codec.Dialect
	credentials codec.Credentials
	sender      frame.Sender
	secret      codec.BindSecret
	user        uint32 // the ID of the user that the login has returned
	// bindOnly is set once the session is kept only to resolve a lost write. open then fails if the session has
	// ended, instead of registering a new one.
	bindOnly bool
	// replaces is the client ID of the session that this one revokes, or zero.
	replaces [16]byte
}

func (p protocol) newSession(credentials codec.Credentials) *session {
	return &session{dialect: p.dialect, credentials: credentials}
}

// resumable reports whether the server may still have the session.
func (s *session) resumable() bool { return s.dialect == codec.V010 && s.sender.Session != 0 }

func (s *session) Open(c *pool.Conn) (peer string, err error) { return "", s.open(c.RoundTrip) }

// open authenticates a connection. It continues the session if the server may still have it ("bind"), and otherwise
// logs in ("register").
func (s *session) open(roundTrip roundTripper) error {
	if !s.resumable() && !s.bindOnly {
		return s.register(roundTrip)
	}
	err := s.bind(roundTrip)
	if err != nil && !s.bindOnly {
		s.sender = frame.Sender{} // the next connection registers
	}
	return err
}

func (s *session) register(roundTrip roundTripper) error {
	var random [16 + 8]byte
	_, _ = rand.Read(random[:]) // never fails
	_, _ = rand.Read(s.secret[:])
	s.sender = frame.Sender{Client: cmp.Or(s.replaces, [16]byte(random[:16]))}
	response, err := roundTrip.ask(s.dialect.Register(s.secret, s.credentials))
	if err != nil {
		return err
	}
	payload, err := response.Result()
	if err != nil {
		return err
	}
	registered, err := codec.DecodeSession(payload)
	if err != nil {
		return driver.BadReply(err)
	}
	// The response states the server's newest protocol version. A newer server has checked that it accepts the
	// driver's version, so only an older one has to be rejected here.
	if s.dialect == codec.V010 && registered.Protocol < s.dialect.Version() {
		return &frame.Eviction{Reason: frame.IncompatibleProtocol, Min: registered.Protocol, Max: registered.Protocol}
	}
	s.user = registered.User
	// Request numbers start at a random point between 2^61 and 2^62. If a response reaches the wrong connection, it
	// then matches no request there.
	s.sender.Session, s.sender.Number = registered.ID, binary.LittleEndian.Uint64(random[16:])>>3|1<<61
	return nil
}

// ErrSessionEnded means that the server no longer has a session, and admits none of its requests.
var ErrSessionEnded = errors.New("the session with the Iggy server has ended")

func (s *session) bind(roundTrip roundTripper) error {
	if !s.resumable() {
		return ErrSessionEnded
	}
	response, err := roundTrip.ask(codec.Bind(s.sender, s.secret))
	// The server reports the end of a session in one of two ways: with an eviction, or with an error code.
	if eviction, ok := errors.AsType[*frame.Eviction](err); ok && eviction.EndsSession() || driver.Code(err) == ierror.UnauthenticatedCode {
		s.sender = frame.Sender{}
		return ErrSessionEnded
	}
	if err != nil {
		return err
	}
	bound, err := codec.DecodeSession(response.Body)
	if err == nil && bound.ID != s.sender.Session {
		err = fmt.Errorf("session %d instead of %d", bound.ID, s.sender.Session)
	}
	return driver.BadReply(err)
}

func (s *session) Seal(request []byte) uint64 {
	if s.sender.Session != 0 {
		s.sender.Number++
	}
	frame.SetSender(request, s.sender)
	return s.sender.Number
}

func (s *session) Close(c *pool.Conn) { _ = s.logOut(c.RoundTrip) } // otherwise it expires

func (s *session) logOut(roundTrip roundTripper) error {
	if !s.resumable() {
		return nil
	}
	_, err := roundTrip.ask(codec.Logout())
	if err == nil {
		s.sender = frame.Sender{}
	}
	return err
}

// isOf reports whether the session belongs to the user with a name. Every user may read its own entry.
func (s *session) isOf(roundTrip roundTripper, name string) (bool, error) {
	response, err := roundTrip.ask(codec.GetUser(name))
	switch {
	case driver.Code(err) == ierror.UnauthorizedCode, err == nil && len(response.Body) == 0:
		return false, nil
	case err != nil:
		return false, err
	}
	user, err := s.dialect.DecodeUser(response.Body)
	return user.Id == s.user, driver.BadReply(err)
}

// pooledSession is a session with the gateway's own credentials.
type pooledSession struct {
	*session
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
	if err == nil && s.dialect == codec.V09 {
		s.protocol.history.add(s.sender.Session)
	}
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

// explain turns the error of a login into a final one (see transport.IsFinal) if a retry cannot fix it.
func (p protocol) explain(err error) error {
	if errors.Is(err, frame.ErrMalformed) {
		return &driver.ConfigError{Key: "iggy.protocol", Cause: fmt.Errorf("the server at %s does not speak the protocol of Iggy 0.9 or 0.10", p.cfg.Address)}
	}
	eviction, ok := errors.AsType[*frame.Eviction](err)
	if !ok {
		return err
	}
	switch eviction.Reason {
	case frame.IncompatibleProtocol:
		found, err := ProtocolOf(p.cfg.Address, eviction)
		if err != nil {
			return err
		}
		return &driver.ConfigError{Key: "iggy.protocol", Cause: fmt.Errorf("the server at %s is Iggy %s", p.cfg.Address, found)}
	case frame.MalformedLogin:
		return &driver.UnsupportedError{Address: p.cfg.Address, Found: "a protocol with an unknown login"}
	case frame.InvalidCredentials, frame.InvalidToken, frame.UserInactive:
		key := "iggy.username, iggy.password"
		if p.cfg.Token != "" {
			key = "iggy.token"
		}
		return &driver.ConfigError{Key: key, Cause: &Refusal{At: time.Now(), address: p.cfg.Address, reason: eviction}}
	}
	return err
}

// Refusal means that a server has refused the gateway's credentials. A node of a cluster checks them
// against the metadata that it has applied, so they may be valid all the same.
type Refusal struct {
	At      time.Time
	address string
	reason  *frame.Eviction
}

func (r *Refusal) Error() string {
	return fmt.Sprintf("the Iggy server at %s refuses the login: %v", r.address, r.reason)
}

// ProtocolOf identifies a server by its refusal of a protocol version. The error is a
// *driver.UnsupportedError.
func ProtocolOf(address string, refusal *frame.Eviction) (driver.Protocol, error) {
	switch dialect, ok := codec.DialectOf(refusal.Min, refusal.Max); {
	case !ok && refusal.Min != refusal.Max:
		return "", &driver.UnsupportedError{Address: address, Found: fmt.Sprintf("protocols %s to %s", refusal.Min, refusal.Max)}
	case !ok:
		return "", &driver.UnsupportedError{Address: address, Found: "protocol " + refusal.Max.String()}
	case dialect == codec.V010:
		return driver.Protocol010, nil
	}
	return driver.Protocol09, nil
}
