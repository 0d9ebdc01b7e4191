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
	"github.com/iggykafka/gateway/internal/health/cause"
)

// This file tracks the authentication of one connection. The client chooses a mechanism with
// SaslHandshake, and then sends tokens (SASL messages) until the mechanism accepts or
// rejects the client. That sequence of tokens is an "exchange". A limiter, which all connections
// share, restricts the number of concurrent and of failed attempts.

const (
	// maxVersionsRequests is how many ApiVersions requests a client may send before
	// it authenticates: one that fails, for example with an unsupported version,
	// and one that succeeds.
	maxVersionsRequests = 2
	// maxTokensPerExchange is the maximum number of tokens in one exchange.
	maxTokensPerExchange = 8
	// stepTimeout bounds the processing of one token, including the wait for the limiter.
	stepTimeout = 10 * time.Second
	// minReauthInterval is the minimum time between the starts of two
	// re-authentications on a connection, as in Kafka.
	minReauthInterval = time.Second
	// maxMessage limits the length of an error message, and maxMechanism that of a
	// logged mechanism name, in bytes. Both can contain client input.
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
	errBeforeAuth      = errors.New("only ApiVersions and SaslHandshake are allowed before authentication")
	errDuringAuth      = errors.New("only SaslAuthenticate is allowed during authentication")
	errTooManyVersions = errors.New("too many ApiVersions requests before authentication")
	errNoHandshake     = errors.New("SASL token received before SaslHandshake")
	errAuthFailed      = errors.New("authentication has already failed on this connection")
	errUserDeleted     = errors.New("the user of this session has been deleted")
	errTokenSize       = errors.New("SASL token exceeds sasl.max_token_size")
	errTooManyTokens   = errors.New("too many SASL tokens in one authentication exchange")
	errNoMechanism     = errors.New("the listener does not offer the mechanism")
	errOtherMechanism  = errors.New("re-authentication must use the same SASL mechanism")
	errIllegalState    = errors.New("unexpected SaslHandshake during authentication")
)

// stage is the state of a session.
type stage uint8

const (
	beforeHandshake stage = iota
	beforeToken           // a handshake has chosen a mechanism
	wrongMechanism        // a re-authentication chose another mechanism; as in Kafka, the next request fails
	loggedIn
	authFailed // authentication has failed: any request closes the connection
)

// session is the SASL state of one connection. It follows the state machine of
// Kafka's SaslServerAuthenticator, and implements dispatch.Session.
type session struct {
	sasl    *Sasl
	who     security.Requester // the client's identity before SASL, such as its address
	offered []Mechanism        // the listener's mechanisms
	// principal is nil until the first authentication succeeds. It is atomic because
	// the goroutine that reads the connection's next request also loads it. Only
	// the in-flight request uses the other fields.
	principal atomic.Pointer[security.Principal]

	stage             stage
	versions          int         // number of ApiVersions requests so far
	versionsSucceeded bool        // an ApiVersions request has succeeded
	reauthenticating  bool        // the client is re-authenticating, or has done so
	lastReauth        time.Time   // start of the last re-authentication
	expires           time.Time   // when the session expires; zero means never
	revoked           func() bool // Login.Revoked of the last successful authentication
	lastMechanism     Mechanism   // mechanism of the last successful authentication

	// The exchange in progress.
	bareTokens     bool // tokens have no Kafka header, as after SaslHandshake v0
	mechanism      Mechanism
	exchange       Exchange
	account        account       // the client's address and the user name in its first token
	tokens         int           // number of tokens received
	elapsed        time.Duration // time spent on them, for the metrics
	pendingFailure *Refused      // a recorded failure, which the client gets after it replies to the error challenge

	// failedWithinLimit is set if authentication failed while the client's address had few other
	// attempts in progress or recently failed. That suggests a misconfigured client, not an attack,
	// so the server does not count the failure when it throttles TLS handshakes.
	failedWithinLimit bool
}

var _ dispatch.Session = (*session)(nil)

// Bare implements dispatch.Session. It reports whether the next frame is a SASL token without a
// Kafka request header.
func (s *session) Bare() bool {
	return s.bareTokens && (s.stage == beforeToken || s.stage == wrongMechanism)
}

// Failed implements dispatch.Session.
func (s *session) Failed() bool { return s.stage == authFailed }

// FailedWithinLimit implements dispatch.Session.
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

// Admit implements dispatch.Session. It returns an error, which closes the connection, if the API
// that spec describes is not allowed at the current stage.
func (s *session) Admit(spec handler.Spec, _ int16, clientID string) error {
	s.who.ClientID = clientID
	switch s.stage {
	case beforeHandshake:
		return s.auditRejection(s.admitBeforeHandshake(spec))
	case beforeToken:
		if spec.Key == keyHandshake || spec.Key == keyAuthenticate {
			return nil
		}
		if s.pendingFailure != nil { // the client took the error challenge for a success
			return errAuthFailed
		}
		return s.auditRejection(errDuringAuth)
	case wrongMechanism:
		s.recordFailure(s.mechanism.Name(), "", errOtherMechanism, refused) // "": no user name is known
		return errOtherMechanism
	case loggedIn:
		if s.revoked != nil && s.revoked() {
			if s.sasl.audit != nil {
				s.sasl.audit.LoginRefused(s.who, s.lastMechanism.Name(), s.Principal().Name, errUserDeleted)
			}
			return errUserDeleted
		}
		if now := time.Now(); s.expired(now) && (spec.Key != keyHandshake || !s.canReauthenticate(now)) {
			s.sasl.metrics.expired.Inc()
			return dispatch.ErrSessionExpired
		}
		return nil
	}
	return errAuthFailed
}

const (
	keyHandshake    = int16(kmsg.SASLHandshake)
	keyAuthenticate = int16(kmsg.SASLAuthenticate)
	keyVersions     = int16(kmsg.ApiVersions)
)

// auditRejection returns its argument. If that is an error and the client has never authenticated, it
// also records the rejected connection in the audit log. The usual cause is a client that is not
// configured for SASL.
func (s *session) auditRejection(why error) error {
	if why != nil && s.sasl.audit != nil && !s.LoggedIn() {
		s.sasl.audit.ConnectionRefused(s.who, why)
	}
	return why
}

// admitBeforeHandshake checks a request that precedes the handshake.
func (s *session) admitBeforeHandshake(spec handler.Spec) error {
	switch {
	case !spec.BeforeLogin, spec.Key == keyAuthenticate:
		return errBeforeAuth
	case spec.Key != keyVersions:
		return nil
	}
	if s.versions++; s.versionsSucceeded || s.versions > maxVersionsRequests {
		return errTooManyVersions
	}
	return nil
}

// Versions implements handler.Login. It records that an ApiVersions request has succeeded.
func (s *session) Versions() { s.versionsSucceeded = true }

func (s *session) expired(now time.Time) bool { return !s.expires.IsZero() && !now.Before(s.expires) }

// canReauthenticate reports whether a handshake may start a re-authentication
// (KIP-368). That requires a session that expires, and is allowed at most once
// a second.
func (s *session) canReauthenticate(now time.Time) bool {
	return !s.expires.IsZero() && (s.lastReauth.IsZero() || now.Sub(s.lastReauth) >= minReauthInterval)
}

// Handshake implements handler.Login. It handles a SaslHandshake request, and returns the offered
// mechanisms and a Kafka error code.
func (s *session) Handshake(version int16, mechanism string) (mechanisms []string, code int16) {
	switch s.stage {
	case loggedIn:
		now := time.Now()
		if !s.canReauthenticate(now) {
			return nil, kerr.IllegalSaslState.Code // the session stays valid
		}
		s.reauthenticating, s.lastReauth = true, now
	case beforeHandshake:
	default:
		// The user name is not known yet. refused is the result that the metrics show.
		s.recordFailure(nameOf(s.mechanism), "", errIllegalState, refused)
		return nil, kerr.IllegalSaslState.Code
	}
	s.bareTokens, s.tokens, s.elapsed, s.pendingFailure = version == 0, 0, 0, nil // a new exchange begins
	if s.mechanism = s.find(mechanism); s.mechanism == nil {
		s.recordFailure(unknownMechanism, "", fmt.Errorf("%w %q", errNoMechanism, truncate(mechanism, maxMechanism)), refused)
		return namesOf(s.offered), kerr.UnsupportedSaslMechanism.Code
	}
	s.stage = beforeToken
	if s.reauthenticating && s.mechanism.Name() != s.lastMechanism.Name() {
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

// Authenticate implements handler.Login. It processes one token from the client.
func (s *session) Authenticate(ctx context.Context, token []byte) handler.Authenticated {
	switch s.stage {
	case loggedIn:
		return handler.Authenticated{Code: kerr.IllegalSaslState.Code, Message: alreadyLoggedIn}
	case beforeToken:
	case wrongMechanism:
		s.recordFailure(s.mechanism.Name(), "", errOtherMechanism, refused)
		return closeConnection(errOtherMechanism)
	case authFailed:
		return closeConnection(errAuthFailed)
	default:
		return closeConnection(errNoHandshake)
	}
	if s.tokens++; s.tokens > maxTokensPerExchange {
		return s.failAndClose("", errTooManyTokens, refused)
	}
	if len(token) > s.sasl.cfg.MaxTokenSize {
		return s.failAndClose("", errTokenSize, refused)
	}
	// If the previous response was an error challenge (a token that announces a failure), report
	// the failure now, whatever the client replied.
	if s.pendingFailure != nil {
		return s.failWithResponse(ctx, s.pendingFailure)
	}
	challenge, login, err := s.next(ctx, token)
	switch {
	case err != nil:
		return s.handleError(ctx, err)
	case login != nil:
		return s.complete(ctx, challenge, *login)
	}
	return handler.Authenticated{Token: notNil(challenge)}
}

// next waits until the limiter admits the attempt, and then passes a token to the mechanism.
func (s *session) next(ctx context.Context, token []byte) (challenge []byte, login *Login, err error) {
	began := time.Now()
	defer func() { s.elapsed += time.Since(began) }()
	clientCtx := ctx
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if s.tokens == 1 {
		s.account = s.sasl.limits.account(s.who.Host, s.mechanism, token)
	}
	// A re-authentication, or a later token of an exchange, has priority in the limiter's queues.
	check, err := s.sasl.limits.begin(ctx, s.account, s.reauthenticating || s.tokens > 1)
	if err != nil {
		// The slots are exhausted by clients with wrong passwords, so the error is attributed to clients.
		return nil, nil, cause.ByClient(fmt.Errorf("%w: waiting for an authentication slot: %w", ErrUnavailable, err))
	}
	// Tell the limiter how the check ended. It is undecided if more tokens follow, or if the
	// credentials could not be checked.
	defer func() {
		how := undecided
		switch {
		// badGuess counts the attempt as a failure. That includes a client that disconnects during
		// the check, and a credential that could not be checked but differs from the cached one
		// (ErrCacheMismatch). lowDemand means that the address had few other attempts.
		case err != nil && (clientCtx.Err() != nil || !couldNotCheck(err) || errors.Is(err, ErrCacheMismatch)):
			how, s.failedWithinLimit = badGuess, check.lowDemand
		case err == nil && login != nil:
			how = authenticated
		}
		check.end(how)
	}()
	return s.exchange.Next(ctx, token)
}

// couldNotCheck reports whether a mechanism's error means that the credentials
// could not be checked, as opposed to being wrong.
func couldNotCheck(err error) bool {
	return errors.Is(err, ErrUnavailable) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// handleError handles an error from the mechanism.
func (s *session) handleError(ctx context.Context, err error) handler.Authenticated {
	var why *Refused
	var unchecked *Unavailable
	switch {
	case errors.As(err, &why):
	case couldNotCheck(err):
		user := ""
		if errors.As(err, &unchecked) {
			user = unchecked.User
		}
		return s.failAndClose(user, asUnavailable(err), unavailable)
	default:
		why = &Refused{Cause: err}
	}
	if why.Answer != nil { // Answer is an error challenge, to which the client must reply first
		// Some clients never reply, so the audit log and the metrics cannot wait for that.
		s.auditFailure(s.mechanism.Name(), why.User, why, refused)
		s.pendingFailure = why
		return handler.Authenticated{Token: why.Answer}
	}
	return s.failWithResponse(ctx, why)
}

// failWithResponse records a failed authentication, and returns the error response after
// the failure delay.
func (s *session) failWithResponse(ctx context.Context, why *Refused) handler.Authenticated {
	s.recordFailure(s.mechanism.Name(), why.User, why, refused)
	if err := wait(ctx, s.sasl.limits.failureDelay(s.who.Host)); err != nil {
		return closeConnection(err)
	}
	message := why.Message
	if message == "" {
		during := "authentication"
		if s.reauthenticating {
			during = "re-authentication"
		}
		message = fmt.Sprintf(badCredentials, during, s.mechanism.Name())
	}
	return handler.Authenticated{Code: kerr.SaslAuthenticationFailed.Code, Message: truncate(message, maxMessage)}
}

// failAndClose records a failed authentication, and closes the connection without a
// response. user is the name that the client claimed, or "" if that is not known.
func (s *session) failAndClose(user string, why error, how result) handler.Authenticated {
	s.recordFailure(s.mechanism.Name(), user, why, how)
	return closeConnection(why)
}

// closeConnection returns the result that closes the connection without a response.
func closeConnection(why error) handler.Authenticated {
	return handler.Authenticated{Err: fmt.Errorf("%w: %w", dispatch.ErrLogin, why)}
}

// recordFailure ends a failed authentication, and audits it unless that was done for its error
// challenge. The connection closes next.
func (s *session) recordFailure(mechanism, user string, why error, how result) {
	if s.pendingFailure == nil {
		s.auditFailure(mechanism, user, why, how)
	}
	s.stage, s.exchange, s.pendingFailure = authFailed, nil, nil
}

// auditFailure adds a failed authentication to the metrics and the audit log.
func (s *session) auditFailure(mechanism, user string, why error, how result) {
	clientLeft := errors.Is(why, context.Canceled)
	if clientLeft {
		how = disconnected
	}
	s.sasl.metrics.recordResult(mechanism, s.reauthenticating, how, s.elapsed)
	if s.sasl.audit != nil && !clientLeft {
		s.sasl.audit.LoginRefused(s.who, mechanism, user, why)
	}
}

// complete finishes a successful exchange and sets the session's lifetime. It
// still fails if the principal has changed or the credential has expired.
func (s *session) complete(ctx context.Context, challenge []byte, login Login) handler.Authenticated {
	if before := s.principal.Load(); before != nil && *before != login.Principal {
		return s.failWithResponse(ctx, &Refused{User: login.Principal.Name, Message: fmt.Sprintf(otherPrincipal,
			before.Type, before.Name, login.Principal.Type, login.Principal.Name)})
	}
	now := time.Now()
	lifetime := s.sasl.cfg.MaxReauth
	if !login.Until.IsZero() {
		remaining := login.Until.Sub(now)
		if lifetime == 0 || remaining < lifetime {
			lifetime = remaining
		}
		if lifetime = lifetime.Truncate(time.Millisecond); lifetime <= 0 { // 0 would mean no expiry
			return s.failWithResponse(ctx, &Refused{User: login.Principal.Name, Cause: dispatch.ErrSessionExpired})
		}
	}
	s.expires = time.Time{}
	if lifetime > 0 {
		s.expires = now.Add(lifetime)
	}
	s.revoked = login.Revoked
	s.principal.Store(&login.Principal)
	s.stage, s.lastMechanism, s.exchange = loggedIn, s.mechanism, nil
	s.sasl.metrics.recordResult(s.mechanism.Name(), s.reauthenticating, succeeded, s.elapsed)
	return handler.Authenticated{Token: notNil(challenge), Lifetime: lifetime.Milliseconds()}
}

func notNil(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}
