// Package sasltest provides SASL sessions for tests: a scripted one, and a real
// one with mechanisms that need no configuration.
//
// This package is for the tests of the SASL handlers. To test a mechanism, use
// securitytest.Mechanisms.
package sasltest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
)

// Login is a fake handler.Login (a connection's SASL session). It returns scripted results, and
// records its calls.
type Login struct {
	// The scripted results. Handshake returns Mechanisms and Code, and Authenticate returns Answer.
	Mechanisms []string
	Code       int16
	Answer     handler.Authenticated

	// The remaining fields record the calls, for a test to check.
	Version int16    // the request version of the last handshake
	Asked   []string // the mechanisms and tokens received, in order
	Told    int      // how often Versions was called
}

// Versions implements handler.Login. The ApiVersions handler calls it after a successful request.
func (l *Login) Versions() { l.Told++ }

// Handshake implements handler.Login.
func (l *Login) Handshake(version int16, mechanism string) ([]string, int16) {
	l.Version, l.Asked = version, append(l.Asked, mechanism)
	return l.Mechanisms, l.Code
}

// Authenticate implements handler.Login.
func (l *Login) Authenticate(_ context.Context, token []byte) handler.Authenticated {
	l.Asked = append(l.Asked, string(token))
	return l.Answer
}

// Words is a fake mechanism: Words("NAME") has the name NAME. A token is a user
// name and a keyword, separated by a space. The keyword selects the outcome:
//
//   - "right" succeeds.
//   - "brief" succeeds with a credential that expires in one second.
//   - "late" succeeds with a credential that has already expired.
//   - "more" asks for another token.
//   - "wrong" fails.
//   - "told" fails with an error challenge: a token that the client must reply to first.
//   - "broken", "away" and "slow" leave the credentials unchecked. They return
//     sasl.ErrUnavailable, a *sasl.Unavailable and a timeout, respectively.
//
// Anything else is an error.
type Words string

// Name implements sasl.Mechanism.
func (w Words) Name() string { return string(w) }

// Begin implements sasl.Mechanism.
func (w Words) Begin(security.Requester) sasl.Exchange { return words{} }

type words struct{}

// Next implements sasl.Exchange. It returns the token for the client, and the login if the exchange
// has succeeded. If the login and the error are both nil, another token is needed.
func (words) Next(ctx context.Context, token []byte) ([]byte, *sasl.Login, error) {
	user, word, _ := strings.Cut(string(token), " ")
	login := &sasl.Login{Principal: security.User(user)}
	switch word {
	case "right":
		return []byte("welcome"), login, nil
	case "brief":
		login.Until = time.Now().Add(time.Second)
		return nil, login, nil
	case "late":
		login.Until = time.Now().Add(-time.Second)
		return nil, login, nil
	case "more":
		return nil, nil, nil
	case "wrong":
		return nil, nil, &sasl.Refused{User: user, Message: "wrong word"}
	case "told":
		return nil, nil, &sasl.Refused{User: user, Message: "told you", Answer: []byte("no")}
	case "broken":
		return nil, nil, fmt.Errorf("%w: no line", sasl.ErrUnavailable)
	case "away":
		return nil, nil, &sasl.Unavailable{User: user, Cause: errors.New("nobody is there")}
	case "slow":
		return nil, nil, context.DeadlineExceeded
	}
	return nil, nil, fmt.Errorf("no word that I know")
}

// New returns a SASL authenticator that offers two [Words] mechanisms, WORDS and OTHER, and has no
// delay after failures. Unless change is nil, New calls it to modify the configuration.
func New(t testing.TB, change func(*sasl.Config)) *sasl.Sasl {
	t.Helper()
	cfg := sasl.DefaultConfig()
	cfg.Mechanisms = []string{"WORDS", "OTHER"}
	cfg.FailureDelay, cfg.MaxFailureDelay = 0, 0
	if change != nil {
		change(&cfg)
	}
	// The two nils mean no audit log and no metrics.
	s, err := sasl.New(cfg, []sasl.Mechanism{Words("WORDS"), Words("OTHER")}, nil, nil)
	require.NoError(t, err)
	return s
}

// Scenario returns the SASL session of one connection, and three datadriven commands for it:
//
//   - "handshake mechanism=WORDS version=1" performs a SaslHandshake.
//   - "token" performs a SaslAuthenticate, with the command's input as the token.
//   - "session" prints the session's state. In it, "bare" means that tokens arrive without a Kafka
//     request header, as after a v0 handshake.
//
// Output that begins with "close:" means that the server would close the connection.
func Scenario(t *testing.T) (handler.Login, map[string]func(*testing.T, *datadriven.TestData) string) {
	// The nil list of mechanisms makes the session offer all that are enabled.
	s := New(t, func(c *sasl.Config) { c.MaxReauth = time.Hour }).
		Session(security.Requester{Principal: security.Anonymous, Host: "10.0.0.7"}, nil)
	// admit asks the session whether it accepts a request in its current state, as the dispatcher
	// does before it calls a handler. "app" is the client ID.
	admit := func(key kmsg.Key, version int) error {
		return s.Admit(handler.Spec{Range: handler.Range{Key: int16(key), Max: 5}, BeforeLogin: true}, int16(version), "app")
	}
	return s, map[string]func(*testing.T, *datadriven.TestData) string{
		"handshake": func(t *testing.T, d *datadriven.TestData) string {
			var version int
			var mechanism string
			d.ScanArgs(t, "version", &version)
			d.ScanArgs(t, "mechanism", &mechanism)
			if err := admit(kmsg.SASLHandshake, version); err != nil {
				return "close: " + err.Error()
			}
			mechanisms, code := s.Handshake(int16(version), mechanism)
			return fmt.Sprintf("code %d, mechanisms %s", code, strings.Join(mechanisms, " "))
		},
		"token": func(t *testing.T, d *datadriven.TestData) string {
			if err := admit(kmsg.SASLAuthenticate, 1); err != nil {
				return "close: " + err.Error()
			}
			a := s.Authenticate(t.Context(), []byte(strings.TrimSpace(d.Input)))
			if a.Err != nil {
				return "close: " + a.Err.Error()
			}
			return fmt.Sprintf("code %d %q, token %q, lifetime %d", a.Code, a.Message, a.Token, a.Lifetime)
		},
		"session": func(*testing.T, *datadriven.TestData) string {
			return fmt.Sprintf("principal %s, logged in %t, failed %t, bare %t", s.Principal(), s.LoggedIn(), s.Failed(), s.Bare())
		},
	}
}
