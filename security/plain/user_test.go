package plain_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/security/plain"
)

func TestUser(t *testing.T) {
	t.Parallel()
	var m sasl.UserNamer = plain.New(nil)
	for token, want := range map[string]string{
		"\x00alice\x00secret":    "alice",
		"bob\x00alice\x00secret": "alice",
		"\x00alice":              "",
		"":                       "",
	} {
		require.Equal(t, want, m.User([]byte(token)), "%q", token)
	}
}
