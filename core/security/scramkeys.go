package security

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"hash"
)

// The limits of a credential's iteration count, as in Kafka.
const (
	MinScramIterations = 4096
	MaxScramIterations = 16384
)

// ScramMechanisms lists the numbers of the supported mechanisms.
var ScramMechanisms = []int8{ScramSHA256, ScramSHA512}

// ScramName returns the SASL name of a mechanism, such as "SCRAM-SHA-256", or "" for an unknown
// mechanism.
func ScramName(mechanism int8) string {
	switch mechanism {
	case ScramSHA256:
		return "SCRAM-SHA-256"
	case ScramSHA512:
		return "SCRAM-SHA-512"
	}
	return ""
}

// ScramHash returns the hash function of a mechanism, or nil for an unknown mechanism.
func ScramHash(mechanism int8) func() hash.Hash {
	switch mechanism {
	case ScramSHA256:
		return sha256.New
	case ScramSHA512:
		return sha512.New
	}
	return nil
}

// NewScramCredential derives a credential from a salted password (RFC 5802, section 3), which is
// what clients send in AlterUserScramCredentials. The credential retains salt but not
// saltedPassword. It panics for an unknown mechanism. It does not check saltedPassword: an empty
// one corresponds to no real password, and the caller should reject it.
func NewScramCredential(mechanism int8, saltedPassword, salt []byte, iterations int32) ScramCredential {
	h := ScramHash(mechanism)
	stored := h()
	stored.Write(scramMAC(h, saltedPassword, "Client Key"))
	return ScramCredential{
		Iterations: iterations,
		Salt:       salt,
		StoredKey:  stored.Sum(nil),
		ServerKey:  scramMAC(h, saltedPassword, "Server Key"),
	}
}

func scramMAC(h func() hash.Hash, key []byte, text string) []byte {
	mac := hmac.New(h, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

// ScramShape is the iteration count and salt format of a credential. Any client that starts a SCRAM
// exchange can see them in the server's first message.
type ScramShape struct {
	Iterations int32
	SaltLength int // bytes
	// SaltIsText is true if the salt consists only of lower-case letters and digits, like the salts
	// that Kafka's own tools generate.
	SaltIsText bool
}

// KafkaScramShape is the shape of a credential that kafka-configs creates when it is given only a
// password.
var KafkaScramShape = ScramShape{Iterations: MinScramIterations, SaltLength: 26, SaltIsText: true}

// Shape returns the shape of a credential.
func (c ScramCredential) Shape() ScramShape {
	text := !bytes.ContainsFunc(c.Salt, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9')
	})
	return ScramShape{c.Iterations, len(c.Salt), text}
}

// ScramShapes is an optional interface of a [ScramCredentials] that reports the most common shape
// among the credentials of a mechanism. A user that does not exist gets a fake credential of that
// shape, so that clients cannot tell whether a user exists.
type ScramShapes interface {
	TypicalScramShape(mechanism int8) ScramShape
}

// ScramFakes is an optional interface of a [ScramCredentials] that supplies the secret from which
// the fake credentials of nonexistent users are derived. The secret may have any length, and must
// stay the same across restarts. Without it, fake salts change at each restart while real ones do
// not, which reveals which users exist. ScramFakeSecret returns nil if there is no secret.
type ScramFakes interface {
	ScramFakeSecret() []byte
}

// MaxScramName is the maximum length of a user name, in bytes. The name has to fit in the client's
// first SCRAM message, whose size is limited.
const MaxScramName = 4096

// MaxScramSalt is the maximum length of a salt, in bytes. Kafka's tools generate 26 bytes.
const MaxScramSalt = 1024

// String returns a placeholder, so that printing a credential does not reveal its keys.
func (ScramCredential) String() string { return "SCRAM credential" }

// GoString does the same as String for the %#v format.
func (ScramCredential) GoString() string { return "SCRAM credential" }
