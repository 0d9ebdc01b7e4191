package scram

import (
	"crypto/pbkdf2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/security"
)

// A check must yield its processor, or requests would wait behind a flood of
// brute-force attempts.
func TestACheckYields(t *testing.T) {
	t.Parallel()
	for _, number := range security.ScramMechanisms {
		m := &Mechanism{number: number, hash: security.ScramHash(number)}
		salted, err := pbkdf2.Key(m.hash, "right", []byte("salt"), 4096, m.hash().Size())
		require.NoError(t, err)
		c := security.NewScramCredential(number, salted, []byte("salt"), 4096)
		for _, password := range []string{"right", "wrong"} {
			yields := 0
			require.Equal(t, password == "right", m.matches(password, c, func() { yields++ }))
			require.Equal(t, 16, yields)
		}
	}
}
