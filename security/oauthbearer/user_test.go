package oauthbearer_test

import (
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/security/oauthbearer"
)

func TestUserIsWhatTheTokenClaims(t *testing.T) {
	t.Parallel()
	mine, other := newIssuer(t, "mine", jwt.SigningMethodES256), newIssuer(t, "other", jwt.SigningMethodES256)
	var m sasl.UserNamer = open(t, file(t, set(mine)), func(c *oauthbearer.Config) { c.PrincipalClaim = "name" })
	longest := strings.Repeat("n", 1<<10)
	for name, c := range map[string]struct{ token, want string }{
		"valid":              {mine.token(t, jwt.MapClaims{"sub": "1234", "name": "alice"}), "alice"},
		"expired":            {mine.token(t, jwt.MapClaims{"name": "alice", "exp": 1}), "alice"},
		"of another issuer":  {other.token(t, jwt.MapClaims{"name": "bob"}), "bob"},
		"without the claim":  {mine.token(t, jwt.MapClaims{"sub": "alice", "Name": "alice"}), ""},
		"not a string":       {mine.token(t, jwt.MapClaims{"name": 7}), ""},
		"the longest name":   {mine.token(t, jwt.MapClaims{"name": longest}), longest},
		"a name too long":    {mine.token(t, jwt.MapClaims{"name": longest + "n"}), ""},
		"a token too large":  {mine.token(t, jwt.MapClaims{"name": "alice", "groups": strings.Repeat("g", 64<<10)}), ""},
		"opaque":             {"opaque", ""},
		"not even a message": {"\x01", ""},
	} {
		require.Equal(t, c.want, m.User(message(c.token)), name)
	}
	require.Empty(t, oauthbearer.New(nil).User(message(mine.token(t, jwt.MapClaims{"sub": "alice"}))), "disabled")
}
