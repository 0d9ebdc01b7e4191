package scram_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/security/scram"
)

// Different spellings of one name count as one user in the failure limit.
func FuzzUser(f *testing.F) {
	var m sasl.UserNamer = &scram.Mechanism{}
	for token, want := range map[string]string{
		"n,,n=alice,r=nonce":        "alice",
		"n,a=alice,n=alice,r=nonce": "alice",
		"n,,n=ali\u00adce,r=nonce":  "alice",
		"n,,n=a=2Cb=3Dc,r=nonce":    "a,b=c",
		"n,,n=\x07,r=nonce":         "",
		"n,,n=alice":                "",
		"":                          "",
	} {
		require.Equal(f, want, m.User([]byte(token)), "%q", token)
		f.Add([]byte(token))
	}
	f.Fuzz(func(t *testing.T, token []byte) {
		require.NotContains(t, m.User(token), "\x00")
	})
}
