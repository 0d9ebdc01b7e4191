package scram

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha512"

	"github.com/iggykafka/gateway/core/security"
)

// fakes creates credentials for users that do not exist, so that a client cannot tell from the
// server's challenge whether a user exists. The credentials are derived from a secret, so that a
// name always gets the same salt, as a real user would. The credential store provides the secret. If
// the store has none, a random secret is used for the life of the process.
type fakes struct {
	store    security.ScramFakes // nil if the store keeps no secret
	fallback []byte              // the random secret
}

func newFakes(users security.ScramCredentials) fakes {
	f := fakes{fallback: make([]byte, sha512.Size)}
	rand.Read(f.fallback) // it never fails
	f.store, _ = users.(security.ScramFakes)
	return f
}

func (f fakes) secret() []byte {
	if f.store != nil {
		if secret := f.store.ScramFakeSecret(); len(secret) > 0 {
			return secret
		}
	}
	return f.fallback
}

// typicalParameters returns the typical iteration count and salt format (a ScramShape)
// of the real credentials, or Kafka's defaults if the store cannot report them.
func typicalParameters(users security.ScramCredentials, mechanism int8) security.ScramShape {
	if s, ok := users.(security.ScramShapes); ok {
		return s.TypicalScramShape(mechanism)
	}
	return security.KafkaScramShape
}

// credential returns the fake credential of a user, with the iteration count and salt format in
// shape. hkdf.Expand cannot fail here, because the output is far below its limit of 16,320 bytes.
func (f fakes) credential(mechanism int8, user string, shape security.ScramShape) security.ScramCredential {
	keySize := security.ScramHash(mechanism)().Size()
	raw, _ := hkdf.Expand(sha512.New, f.secret(), security.ScramName(mechanism)+"/"+user, shape.SaltLength+2*keySize)
	salt := raw[:shape.SaltLength]
	if shape.SaltIsText {
		for i, b := range salt {
			salt[i] = "0123456789abcdefghijklmnopqrstuvwxyz"[int(b)%36]
		}
	}
	return security.ScramCredential{
		Iterations: shape.Iterations,
		Salt:       salt,
		StoredKey:  raw[len(salt) : len(salt)+keySize],
		ServerKey:  raw[len(salt)+keySize:],
	}
}
