package oauthbearer

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
)

// Name is the mechanism's name.
const Name = "OAUTHBEARER"

// Error messages, worded as in Kafka.
const (
	invalidToken = `{"status":"invalid_token"}` // #nosec G101 -- a text for clients
	otherUser    = "Authentication failed: Client requested an authorization id (%s) that is different from the token's principal name (%s)"
)

// errDisabled is returned by Ready if the mechanism is disabled.
var errDisabled = errors.New("no JWKS is configured; set sasl.oauthbearer.jwks")

// Mechanism is OAUTHBEARER. It implements sasl.Mechanism.
type Mechanism struct{ tokens *Tokens }

// New returns the mechanism with a token verifier. A nil verifier disables it.
func New(t *Tokens) *Mechanism { return &Mechanism{t} }

// Name implements sasl.Mechanism.
func (*Mechanism) Name() string { return Name }

// Ready implements sasl.Conditional.
func (m *Mechanism) Ready() error {
	if m.tokens == nil {
		return errDisabled
	}
	return nil
}

// Begin implements sasl.Mechanism.
func (m *Mechanism) Begin(security.Requester) sasl.Exchange { return &exchange{tokens: m.tokens} }

// exchange is one authentication, which has a single message. Package sasl handles the client's
// reply to an error challenge.
type exchange struct {
	tokens   *Tokens
	finished bool
}

var errFinished = errors.New("unexpected OAUTHBEARER message after the exchange ended")

// Next implements sasl.Exchange.
func (e *exchange) Next(ctx context.Context, message []byte) ([]byte, *sasl.Login, error) {
	if e.finished {
		return nil, nil, &sasl.Refused{Cause: errFinished}
	}
	e.finished = true
	authzID, token, err := parse(string(message))
	if err != nil {
		return nil, nil, &sasl.Refused{Cause: err}
	}
	claims, err := e.tokens.verify(ctx, token)
	switch {
	case ctx.Err() != nil:
		return nil, nil, ctx.Err()
	case errors.Is(err, sasl.ErrUnavailable):
		return nil, nil, err
	case errors.Is(err, errScope): // the token is valid, but lacks a required scope
		return nil, nil, e.failure(claims.user, e.tokens.scopeChallenge, err)
	case err != nil:
		return nil, nil, e.failure("", invalidToken, err)
	case authzID != "" && authzID != claims.user:
		return nil, nil, &sasl.Refused{User: claims.user, Message: fmt.Sprintf(otherUser, authzID, claims.user)}
	}
	return []byte{}, &sasl.Login{Principal: security.User(claims.user), Until: claims.expiry}, nil
}

// failure returns the error for a rejected token. Package sasl sends the field Answer to the client
// as an error challenge, and fails the authentication after the client's reply.
func (e *exchange) failure(user, challenge string, cause error) error {
	return &sasl.Refused{User: user, Message: challenge, Answer: []byte(challenge), Cause: cause}
}
