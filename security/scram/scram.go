package scram

import (
	"strings"

	"github.com/xdg-go/scram"
	"github.com/xdg-go/stringprep"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
)

// Mechanism is SCRAM-SHA-256 or SCRAM-SHA-512. It implements sasl.Mechanism.
type Mechanism struct {
	number int8 // Kafka's number for the mechanism
	hash   scram.HashGeneratorFcn
	users  security.ScramCredentials
	fakes  fakes // creates credentials for unknown users
}

// New returns the mechanism with Kafka's number security.ScramSHA256 or ScramSHA512.
func New(number int8, users security.ScramCredentials) *Mechanism {
	return &Mechanism{
		number: number,
		hash:   scram.HashGeneratorFcn(security.ScramHash(number)),
		users:  users,
		fakes:  newFakes(users),
	}
}

// Name implements sasl.Mechanism.
func (m *Mechanism) Name() string { return security.ScramName(m.number) }

// Begin implements sasl.Mechanism.
func (m *Mechanism) Begin(security.Requester) sasl.Exchange {
	e := &exchange{mechanism: m}
	// NewServer fails only for a nil lookup function.
	server, _ := m.hash.NewServer(e.lookup)
	e.conversation = server.NewConversation()
	return e
}

// User implements sasl.UserNamer. It returns the user name in a client-first message,
// "n,,n=NAME,r=NONCE", or "" if the message is malformed.
func (*Mechanism) User(token []byte) string {
	message := string(token)
	if checkFirst(message) != nil {
		return ""
	}
	name := strings.TrimPrefix(strings.Split(message, ",")[2], "n=")
	user, err := prepare(unescapeName.Replace(name))
	if err != nil {
		return ""
	}
	return user
}

// unescapeName decodes a user name in a SCRAM message (RFC 5802, section 5.1).
var unescapeName = strings.NewReplacer("=2C", ",", "=3D", "=")

// credential returns the credential to check a user against. An unknown user
// gets a fake credential that no password matches.
func (m *Mechanism) credential(user string) (c security.ScramCredential, known bool) {
	// Derive the fake for known users too, so that both cases take the same time.
	fake := m.fakes.credential(m.number, user, typicalParameters(m.users, m.number))
	c, known = m.users.ScramCredential(user, m.number)
	if !known {
		return fake, false
	}
	return c, true
}

// prepare normalizes a user name with SASLprep (RFC 4013). Printable ASCII is
// unchanged.
func prepare(name string) (string, error) { return stringprep.SASLprep.Prepare(name) }
