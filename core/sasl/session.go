package sasl

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
)

const (
	// versionsRequests is how many ApiVersions requests a client may send before
	// it authenticates: one that fails, and one that succeeds.
	versionsRequests = 2
	// tokens is the maximum number of tokens in one exchange.
	tokens = 8
	// stepTimeout bounds the processing of one token, including the wait for a
	// slot.
	stepTimeout = 10 * time.Second
	// minReauthInterval is the minimum time between the starts of two
	// re-authentications on a connection, as in Kafka.
	minReauthInterval = time.Second
	// maxMessage and maxMechanism limit strings that contain client input, in
	// bytes.
	maxMessage   = 1 << 10
	maxMechanism = 64
)

// Error messages, worded as in Kafka.
const (
	alreadyLoggedIn = "SaslAuthenticate request received after successful authentication"
	badCredentials  = "Authentication failed during %s due to invalid credentials with SASL mechanism %s"
	otherPrincipal  = "Cannot change principals during re-authentication from %s.%s: %s.%s"
)

// Errors that close the connection.
var (
	errBeforeLogin    = errors.New("only ApiVersions and SaslHandshake are allowed before authentication")
	errDuringLogin    = errors.New("only SaslAuthenticate is allowed during authentication")
	errManyVersions   = errors.New("too many ApiVersions requests before authentication")
	errNoHandshake    = errors.New("SASL token received before SaslHandshake")
	errExpired        = errors.New("SASL session has expired")
	errOver           = errors.New("authentication has already failed on this connection")
	errTokenSize      = errors.New("SASL token exceeds sasl.max_token_size")
	errManyTokens     = errors.New("too many SASL tokens in one authentication exchange")
	errNoMechanism    = errors.New("the listener does not offer the mechanism")
	errOtherMechanism = errors.New("re-authentication must use the same SASL mechanism")
	errIllegalState   = errors.New("unexpected SaslHandshake during authentication")
)

// stage is the state of a session.
type stage uint8

const (
	beforeHandshake stage = iota
	beforeToken           // a handshake has chosen a mechanism
	wrongMechanism        // re-authentication with another mechanism; as in Kafka, the next frame fails
	loggedIn
	over // authentication has failed: any request closes the connection
)

// session is the SASL state of one connection. It follows the state machine of
// Kafka's SaslServerAuthenticator, and implements dispatch.Session.
type session struct {
	sasl    *Sasl
	who     security.Requester
	offered []Mechanism
	// principal is nil until the first authentication succeeds. The connection's
	// read-ahead goroutine also reads it. Only the in-flight request uses the
	// other fields.
	principal atomic.Pointer[security.Principal]

	stage     stage
	versions  int       // number of ApiVersions requests so far
	versioned bool      // an ApiVersions request has succeeded
	renewal   bool      // the client is re-authenticating, or has done so
	begun     time.Time // start of the last re-authentication
	expires   time.Time // when the session expires; zero means never
	used      Mechanism // mechanism of the last successful authentication

	// The exchange in progress.
	bare      bool
	mechanism Mechanism
	exchange  Exchange
	account   account // as claimed in the first token
	tokens    int
	took      time.Duration
	refused   *Refused // a failure that is reported after the client replies to its challenge

	failedWithinLimit bool
}

var _ dispatch.LimitedSession = (*session)(nil)

// Bare implements dispatch.Session.
func (s *session) Bare() bool {
	return s.bare && (s.stage == beforeToken || s.stage == wrongMechanism)
}

// Failed implements dispatch.Session.
func (s *session) Failed() bool { return s.stage == over }

// FailedWithinLimit implements dispatch.LimitedSession.
func (s *session) FailedWithinLimit() bool { return s.failedWithinLimit }

// LoggedIn implements dispatch.Session.
func (s *session) LoggedIn() bool { return s.principal.Load() != nil }

// Principal implements dispatch.Session.
func (s *session) Principal() security.Principal {
	if p := s.principal.Load(); p != nil {
		return *p
	}
	return security.Anonymous
}

// Admit implements dispatch.Session.
func (s *session) Admit(spec handler.Spec, _ int16, clientID string) error {
	s.who.ClientID = clientID
	switch s.stage {
	case beforeHandshake:
		return s.notLoggedIn(s.admitFirst(spec))
	case beforeToken:
		if spec.Key != keyHandshake && spec.Key != keyAuthenticate {
			return s.notLoggedIn(errDuringLogin)
		}
		return nil
	case wrongMechanism:
		s.end(s.mechanism.Name(), "", errOtherMechanism, refused)
		return errOtherMechanism
	case loggedIn:
		if now := time.Now(); s.expired(now) && (spec.Key != keyHandshake || !s.renewable(now)) {
			s.sasl.metrics.expired.Inc()
			return errExpired
		}
		return nil
	}
	return errOver
}

const (
	keyHandshake    = int16(kmsg.SASLHandshake)
	keyAuthenticate = int16(kmsg.SASLAuthenticate)
	keyVersions     = int16(kmsg.ApiVersions)
)

// notLoggedIn returns its argument. If that is an error and the client has never authenticated, it
// also records the rejected connection in the audit log. The usual cause is a client that is not
// configured for SASL.
func (s *session) notLoggedIn(why error) error {
	if why != nil && s.sasl.audit != nil && !s.LoggedIn() {
		s.sasl.audit.ConnectionRefused(s.who, why)
	}
	return why
}

// admitFirst checks a request that precedes the handshake.
func (s *session) admitFirst(spec handler.Spec) error {
	switch {
	case !spec.BeforeLogin, spec.Key == keyAuthenticate:
		return errBeforeLogin
	case spec.Key != keyVersions:
		return nil
	}
	if s.versions++; s.versioned || s.versions > versionsRequests {
		return errManyVersions
	}
	return nil
}

// Versions implements handler.Login.
func (s *session) Versions() { s.versioned = true }

func (s *session) expired(now time.Time) bool { return !s.expires.IsZero() && !now.Before(s.expires) }

// renewable reports whether a handshake may start a re-authentication
// (KIP-368). That requires a session that expires, and is allowed at most once
// a second.
func (s *session) renewable(now time.Time) bool {
	return !s.expires.IsZero() && (s.begun.IsZero() || now.Sub(s.begun) >= minReauthInterval)
}

// Handshake implements handler.Login.
func (s *session) Handshake(version int16, mechanism string) (mechanisms []string, code int16) {
	switch s.stage {
	case loggedIn:
		now := time.Now()
		if !s.renewable(now) {
			return nil, kerr.IllegalSaslState.Code // the session stays valid
		}
		s.renewal, s.begun = true, now
	case beforeHandshake:
	default:
		s.end(nameOf(s.mechanism), "", errIllegalState, refused)
		return nil, kerr.IllegalSaslState.Code
	}
	s.bare, s.tokens, s.took, s.refused = version == 0, 0, 0, nil
	if s.mechanism = s.find(mechanism); s.mechanism == nil {
		s.end(unknownMechanism, "", fmt.Errorf("%w %q", errNoMechanism, cut(mechanism, maxMechanism)), refused)
		return namesOf(s.offered), kerr.UnsupportedSaslMechanism.Code
	}
	s.stage = beforeToken
	if s.renewal && s.mechanism.Name() != s.used.Name() {
		s.stage = wrongMechanism
	} else {
		s.exchange = s.mechanism.Begin(s.who)
	}
	return namesOf(s.offered), 0
}

func (s *session) find(name string) Mechanism {
	for _, m := range s.offered {
		if m.Name() == name {
			return m
		}
	}
	return nil
}

func nameOf(m Mechanism) string {
	if m == nil {
		return unknownMechanism
	}
	return m.Name()
}

// Authenticate implements handler.Login.
func (s *session) Authenticate(ctx context.Context, token []byte) handler.Authenticated {
	switch s.stage {
	case loggedIn:
		return handler.Authenticated{Code: kerr.IllegalSaslState.Code, Message: alreadyLoggedIn}
	case beforeToken:
	case wrongMechanism:
		s.end(s.mechanism.Name(), "", errOtherMechanism, refused)
		return closed(errOtherMechanism)
	case over:
		return closed(errOver)
	default:
		return closed(errNoHandshake)
	}
	if s.tokens++; s.tokens > tokens {
		return s.broken("", errManyTokens, refused)
	}
	if len(token) > s.sasl.cfg.MaxTokenSize {
		return s.broken("", errTokenSize, refused)
	}
	// The previous response was an error challenge. Whatever the client replied, report the
	// failure.
	if s.refused != nil {
		return s.refuse(ctx, s.refused)
	}
	answer, done, err := s.next(ctx, token)
	switch {
	case err != nil:
		return s.fails(ctx, err)
	case done != nil:
		return s.complete(ctx, answer, *done)
	}
	return handler.Authenticated{Token: notNil(answer)}
}

// next waits for the limiter's slots, and then passes a token to the mechanism.
func (s *session) next(ctx context.Context, token []byte) (answer []byte, done *Login, err error) {
	began := time.Now()
	defer func() { s.took += time.Since(began) }()
	client := ctx
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if s.tokens == 1 {
		s.account = s.sasl.limits.account(s.who.Host, claimedUser(s.mechanism, token))
	}
	check, err := s.sasl.limits.begin(ctx, s.account, s.renewal || s.tokens > 1)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: waiting for an authentication slot: %w", ErrUnavailable, err)
	}
	defer func() {
		how := undecided
		switch {
		// A client that disconnects during the check has still made a guess.
		case err != nil && (client.Err() != nil || !couldNotCheck(err) || errors.Is(err, ErrCacheMismatch)):
			how, s.failedWithinLimit = wrong, check.moderate
		case err == nil && done != nil:
			how = right
		}
		check.end(how)
	}()
	return s.exchange.Next(ctx, token)
}

// couldNotCheck reports whether a mechanism's error leaves it unknown if the
// credentials are valid.
func couldNotCheck(err error) bool {
	return errors.Is(err, ErrUnavailable) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// fails handles an error from the mechanism.
func (s *session) fails(ctx context.Context, err error) handler.Authenticated {
	var why *Refused
	var unknown *Unavailable
	switch {
	case errors.As(err, &why):
	case couldNotCheck(err):
		user := ""
		if errors.As(err, &unknown) {
			user = unknown.User
		}
		return s.broken(user, unchecked(err), unavailable)
	default:
		why = &Refused{Cause: err}
	}
	if why.Answer != nil {
		s.refused = why
		return handler.Authenticated{Token: why.Answer}
	}
	return s.refuse(ctx, why)
}

// refuse records a failed authentication, and returns the error response after
// the failure delay.
func (s *session) refuse(ctx context.Context, why *Refused) handler.Authenticated {
	s.end(s.mechanism.Name(), why.User, why, refused)
	if err := wait(ctx, s.sasl.limits.refusalDelay(s.who.Host)); err != nil {
		return closed(err)
	}
	message := why.Message
	if message == "" {
		during := "authentication"
		if s.renewal {
			during = "re-authentication"
		}
		message = fmt.Sprintf(badCredentials, during, s.mechanism.Name())
	}
	return handler.Authenticated{Code: kerr.SaslAuthenticationFailed.Code, Message: cut(message, maxMessage)}
}

// broken records a failed authentication, and closes the connection without a
// response.
func (s *session) broken(user string, why error, how result) handler.Authenticated {
	s.end(s.mechanism.Name(), user, why, how)
	return closed(why)
}

// closed returns the result that closes the connection without a response.
func closed(why error) handler.Authenticated {
	return handler.Authenticated{Err: fmt.Errorf("%w: %w", dispatch.ErrLogin, why)}
}

// end records a failed authentication in the metrics and the audit log. The
// connection closes next.
func (s *session) end(mechanism, user string, why error, how result) {
	s.stage, s.exchange, s.refused = over, nil, nil
	away := errors.Is(why, context.Canceled)
	if away {
		how = left
	}
	s.sasl.metrics.ended(mechanism, s.renewal, how, s.took)
	if s.sasl.audit != nil && !away {
		s.sasl.audit.LoginRefused(s.who, mechanism, user, why)
	}
}

// complete finishes a successful exchange and sets the session's lifetime. It
// still fails if the principal has changed or the credential has expired.
func (s *session) complete(ctx context.Context, answer []byte, done Login) handler.Authenticated {
	if before := s.principal.Load(); before != nil && *before != done.Principal {
		return s.refuse(ctx, &Refused{User: done.Principal.Name, Message: fmt.Sprintf(otherPrincipal,
			before.Type, before.Name, done.Principal.Type, done.Principal.Name)})
	}
	now := time.Now()
	lifetime := s.sasl.cfg.MaxReauth
	if !done.Until.IsZero() {
		left := done.Until.Sub(now)
		if lifetime == 0 || left < lifetime {
			lifetime = left
		}
		if lifetime = lifetime.Truncate(time.Millisecond); lifetime <= 0 { // 0 would mean no expiry
			return s.refuse(ctx, &Refused{User: done.Principal.Name, Cause: errExpired})
		}
	}
	s.expires = time.Time{}
	if lifetime > 0 {
		s.expires = now.Add(lifetime)
	}
	s.principal.Store(&done.Principal)
	s.stage, s.used, s.exchange = loggedIn, s.mechanism, nil
	s.sasl.metrics.ended(s.mechanism.Name(), s.renewal, succeeded, s.took)
	return handler.Authenticated{Token: notNil(answer), Lifetime: lifetime.Milliseconds()}
}

func notNil(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}
