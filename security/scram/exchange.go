package scram

import (
	"context"
	"errors"
	"strings"

	"github.com/xdg-go/scram"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/security/internal/revocation"
)

// exchange is one SCRAM authentication.
type exchange struct {
	mechanism    *Mechanism
	conversation *scram.ServerConversation
	step         int // number of client messages received
	user         string
	known        bool // the user has a credential
	// clientNonce is the client's part of the nonce. nonce is the whole nonce: the
	// client's part followed by the server's.
	clientNonce, nonce string
}

// maxToken is the maximum size of a client message, in bytes. Real names and
// nonces have a few hundred bytes at most.
const maxToken = 8 << 10

// Errors for the audit log. They never quote a message, because even a
// truncated client-final message allows offline password guessing.
var (
	errFirst           = errors.New("malformed SCRAM client-first message")
	errBinding         = errors.New("the client requested channel binding, which is not supported")
	errDelegationToken = errors.New("the client requested delegation token authentication, which is not supported")
	errName            = errors.New("the user name is not valid under SASLprep")
	errFinal           = errors.New("invalid SCRAM client-final message")
	errDuplicateNonce  = errors.New("the SCRAM client-final message repeats the client nonce, which violates RFC 5802; librdkafka before 2.6.1 does this, so upgrade the client")
	errUnknownUser     = errors.New("the user has no credential for this mechanism")
	errWrongPassword   = errors.New("the password is wrong")
	errCompleted       = errors.New("unexpected SCRAM message after the exchange ended")
)

// otherUser is Kafka's message for a client that tries to act as another user.
const otherUser = "Authentication failed: Client requested an authorization id that is different from username"

// Next implements sasl.Exchange.
func (e *exchange) Next(_ context.Context, token []byte) ([]byte, *sasl.Login, error) {
	e.step++
	switch e.step {
	case 1:
		serverFirst, err := e.clientFirst(token)
		return serverFirst, nil, err
	case 2:
		return e.clientFinal(token)
	}
	return nil, nil, e.failure(errCompleted)
}

// clientFirst handles the client-first message, which names the user.
func (e *exchange) clientFirst(token []byte) ([]byte, error) {
	message := string(token)
	if err := checkFirst(message); err != nil {
		return nil, e.failure(err)
	}
	serverFirst, err := e.conversation.Step(message)
	switch {
	case errors.Is(err, errName):
		return nil, e.failure(errName)
	case err != nil:
		return nil, e.failure(errFirst)
	}
	if authzID := e.conversation.AuthzID(); authzID != "" && authzID != e.conversation.Username() {
		return nil, &sasl.Refused{User: e.user, Message: otherUser}
	}
	e.clientNonce = strings.TrimPrefix(strings.Split(message, ",")[3], "r=") // checkFirst has validated the field
	nonce, _, _ := strings.Cut(serverFirst, ",")
	e.nonce = strings.TrimPrefix(nonce, "r=")
	return []byte(serverFirst), nil
}

// lookup is the conversation's callback for a user's credential. It returns a
// fake credential for an unknown user, to hide which users exist.
func (e *exchange) lookup(name string) (scram.StoredCredentials, error) {
	user, err := prepare(name) // normalizes it with SASLprep
	if err != nil || user == "" {
		return scram.StoredCredentials{}, errName
	}
	e.user = user
	var c security.ScramCredential
	c, e.known = e.mechanism.credential(user)
	return scram.StoredCredentials{
		KeyFactors: scram.KeyFactors{Salt: string(c.Salt), Iters: int(c.Iterations)},
		StoredKey:  c.StoredKey,
		ServerKey:  c.ServerKey,
	}, nil
}

// clientFinal handles the client-final message, which proves that the client has the
// password.
func (e *exchange) clientFinal(token []byte) ([]byte, *sasl.Login, error) {
	if len(token) > maxToken {
		return nil, nil, e.failure(errFinal)
	}
	serverFinal, err := e.conversation.Step(string(token))
	switch {
	case err != nil && e.hasDuplicateNonce(string(token)):
		return nil, nil, e.failure(errDuplicateNonce)
	case err != nil && serverFinal != scram.ErrInvalidProof:
		return nil, nil, e.failure(errFinal)
	case !e.known:
		return nil, nil, e.failure(errUnknownUser)
	case err != nil || !e.conversation.Valid():
		return nil, nil, e.failure(errWrongPassword)
	}
	return []byte(serverFinal), &sasl.Login{Principal: security.User(e.user), Revoked: revocation.Watch(e.mechanism.users, e.user)}, nil
}

// hasDuplicateNonce reports whether a client-final message has the client's nonce twice.
// Kafka accepts that up to 3.7.1 (CVE-2024-56128), and rejects it in 4.4.
func (e *exchange) hasDuplicateNonce(message string) bool {
	_, rest, _ := strings.Cut(message, ",r=")
	nonce, _, _ := strings.Cut(rest, ",")
	return nonce != "" && nonce == e.clientNonce+e.nonce
}

// failure returns an authentication failure. cause goes only to the audit log; the client gets
// Kafka's generic message.
func (e *exchange) failure(cause error) error { return &sasl.Refused{User: e.user, Cause: cause} }

// checkFirst applies Kafka's rules for a client-first message that the library
// does not enforce. The syntax is n,[a=authzid],n=name,r=nonce[,extensions].
func checkFirst(message string) error {
	if len(message) > maxToken {
		return errFirst
	}
	fields := strings.Split(message, ",")
	switch {
	case len(fields) < 4:
		return errFirst
	case fields[0] == "y", strings.HasPrefix(fields[0], "p="):
		return errBinding
	case fields[0] != "n":
		return errFirst
	}
	nonce, found := strings.CutPrefix(fields[3], "r=")
	if !found || nonce == "" || !printable(nonce) {
		return errFirst
	}
	for _, extension := range fields[4:] {
		name, value, found := strings.Cut(extension, "=")
		switch {
		case !found || !letters(name) || !printable(value):
			return errFirst
		case strings.EqualFold(name, "tokenauth") && strings.EqualFold(value, "true"):
			return errDelegationToken
		}
	}
	return nil
}

// printable reports whether s is "printable" as RFC 5802 defines it. The RFC
// also excludes commas, but the caller has already split the message at commas.
func printable(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < 0x21 || r > 0x7e })
}

func letters(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	})
}
