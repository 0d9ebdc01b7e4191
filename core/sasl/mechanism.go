package sasl

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/iggykafka/gateway/core/security"
)

// Mechanism is a SASL mechanism. Every implementation must pass the conformance
// tests in securitytest.Mechanisms.
type Mechanism interface {
	// Name returns the mechanism's SASL name, such as "PLAIN" or "SCRAM-SHA-256".
	Name() string
	// Begin starts an authentication exchange. The argument holds what is known
	// about the client so far, such as its address.
	Begin(who security.Requester) Exchange
}

// UserNamer is an optional interface of a [Mechanism]. It lets the gateway limit failures
// per user, so that guesses at one user's password do not delay other users at the same IP
// address. Without it, all clients of the mechanism count as one user.
type UserNamer interface {
	// User returns the user name in the first token of an exchange, or "" if the token is
	// malformed. It must be fast, and verifies nothing.
	User(token []byte) string
}

func claimedUser(m Mechanism, token []byte) string {
	if namer, ok := m.(UserNamer); ok {
		return namer.User(token)
	}
	return ""
}

// Exchange is one authentication in progress. It is used by one goroutine at a
// time. It is never closed, so it must hold no resources.
type Exchange interface {
	// Next processes a token from the client and returns the server's reply. The
	// token is valid only until Next returns. A non-nil Login means that the
	// client has authenticated, and that the reply is the last one.
	//
	// An error ends the exchange. A *Refused sets the message for the client. Any
	// other error is only logged, and the client gets Kafka's generic message. An
	// error that matches ErrUnavailable, such as an *Unavailable, or a context
	// error closes the connection without a response.
	Next(ctx context.Context, token []byte) (reply []byte, login *Login, err error)
}

// ErrUnavailable means that the credentials could not be checked, for example
// because a server is unreachable. The connection is closed without a response,
// because standard clients retry after a disconnect but not after an
// authentication failure.
var ErrUnavailable = security.ErrUnavailable

// ErrCacheMismatch means that the client's credential could not be checked, and differs from the
// credential that the mechanism has cached for the user. A mechanism wraps it together with
// [ErrUnavailable]. The client may retry, but has learned that its guess is not the cached
// credential, so the attempt counts toward the limit on failures.
var ErrCacheMismatch = errors.New("the credential differs from the cached one")

// Unavailable is an ErrUnavailable that names the user.
type Unavailable struct {
	// User is the name that the client claimed, for the audit log.
	User string
	// Cause is why the credentials could not be checked.
	Cause error
}

// Error returns the text for the audit log.
func (u *Unavailable) Error() string { return asUnavailable(u.Cause).Error() }

// Unwrap returns ErrUnavailable with the cause.
func (u *Unavailable) Unwrap() error { return asUnavailable(u.Cause) }

// asUnavailable wraps an error in ErrUnavailable, unless it already matches it.
func asUnavailable(err error) error {
	if errors.Is(err, ErrUnavailable) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}

// Login is the result of a successful authentication.
type Login struct {
	Principal security.Principal
	// Until is when the client's credential expires; zero means never.
	Until time.Time
	// Revoked, if it is not nil, reports whether the session must end because its user has been
	// deleted. It is called for each request, and must not block.
	Revoked func() bool
}

// Refused describes a failed authentication.
type Refused struct {
	// User is the name that the client claimed, if known, for the audit log.
	User string
	// Message is sent to the client, and must not help a brute-force attack. If it
	// is empty, Kafka's generic message is sent.
	Message string
	// Answer is an error challenge: a token that reports the failure, and to which
	// the client must reply, as in OAUTHBEARER. Whatever the client replies, it
	// then gets Message. Answer is nil if the mechanism has no such token.
	Answer []byte
	// Cause is for the audit log. It may be nil if Message is enough.
	Cause error
}

// Error returns the text for the audit log.
func (r *Refused) Error() string {
	switch {
	case r.Cause != nil:
		return r.Cause.Error()
	case r.Message != "":
		return r.Message
	}
	return "authentication failed"
}

// Unwrap returns the cause.
func (r *Refused) Unwrap() error { return r.Cause }

// truncate shortens a string to at most n bytes, and removes invalid UTF-8.
func truncate(s string, n int) string {
	if len(s) > n {
		s = s[:n]
	}
	return strings.ToValidUTF8(s, "")
}
