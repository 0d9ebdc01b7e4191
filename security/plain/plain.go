package plain

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/security/internal/revocation"
)

// Name is the mechanism's name.
const Name = "PLAIN"

// MaxName is the maximum length of a user name or password, in bytes. It allows
// 255 characters, the limit in RFC 4616, of four bytes each.
const MaxName = 4 * 255

// Passwords verifies passwords. It is called from up to sasl.max_logins
// goroutines at once.
type Passwords interface {
	// Verify returns nil if the password is correct. It returns ErrWrong for an
	// unknown user or a wrong password, and must take the same time for both. Any
	// other error means that the password could not be checked. Errors must not
	// contain the password.
	Verify(ctx context.Context, who security.Requester, user, password string) error
}

// ErrWrong is returned by Passwords.Verify for a wrong password or an unknown
// user.
var ErrWrong = errors.New("wrong user name or password")

// Error messages, worded as in Kafka.
const (
	badToken         = "Invalid SASL/PLAIN response: expected 3 tokens, got %d" // #nosec G101 -- a text for clients
	noUser           = "Authentication failed: username not specified"
	noPassword       = "Authentication failed: password not specified"
	wrongCredentials = "Authentication failed: Invalid username or password"
	otherUser        = "Authentication failed: Client requested an authorization id that is different from username"
)

// Mechanism is PLAIN. It implements sasl.Mechanism.
type Mechanism struct {
	passwords Passwords
	// notReady is why the mechanism cannot be used, or nil.
	notReady error
}

// New returns the mechanism with a password source.
func New(p Passwords) *Mechanism { return &Mechanism{passwords: p} }

// Name implements sasl.Mechanism.
func (*Mechanism) Name() string { return Name }

// Ready implements sasl.Conditional.
func (m *Mechanism) Ready() error { return m.notReady }

// Begin implements sasl.Mechanism.
func (m *Mechanism) Begin(who security.Requester) sasl.Exchange {
	return &exchange{passwords: m.passwords, who: who}
}

// User implements sasl.UserNamer. It returns the user name in a client's token.
func (*Mechanism) User(token []byte) string {
	_, user, _, _ := parse(string(token)) // empty after an error
	return user
}

// exchange is one authentication, in which the client sends a single message, the token.
type exchange struct {
	passwords Passwords
	who       security.Requester
	finished  bool
}

var errFinished = errors.New("unexpected PLAIN message after the exchange ended")

// Next implements sasl.Exchange.
func (e *exchange) Next(ctx context.Context, token []byte) ([]byte, *sasl.Login, error) {
	if e.finished {
		return nil, nil, &sasl.Refused{Cause: errFinished}
	}
	e.finished = true
	authzID, user, password, err := parse(string(token))
	if err != nil {
		return nil, nil, err
	}
	switch err := e.passwords.Verify(ctx, e.who, user, password); {
	case errors.Is(err, ErrWrong):
		return nil, nil, &sasl.Refused{User: user, Message: wrongCredentials, Cause: err}
	case err != nil:
		return nil, nil, &sasl.Unavailable{User: user, Cause: err}
	case authzID != "" && authzID != user:
		return nil, nil, &sasl.Refused{User: user, Message: otherUser}
	}
	return []byte{}, &sasl.Login{Principal: security.User(user), Revoked: revocation.Watch(e.passwords, user)}, nil
}

// parse splits a token into authorization ID, user and password, which NUL
// bytes separate.
func parse(token string) (authzID, user, password string, err error) {
	fields := strings.SplitN(token, "\x00", 4)
	if len(fields) != 3 {
		return "", "", "", &sasl.Refused{Message: fmt.Sprintf(badToken, len(fields))}
	}
	authzID, user, password = fields[0], fields[1], fields[2]
	switch {
	case user == "":
		return "", "", "", &sasl.Refused{Message: noUser}
	case password == "":
		return "", "", "", &sasl.Refused{User: user, Message: noPassword}
	case len(user) > MaxName || len(password) > MaxName || !utf8.ValidString(user) || !utf8.ValidString(password):
		return "", "", "", &sasl.Refused{Message: wrongCredentials} // no user can have such credentials
	}
	return authzID, user, password, nil
}
