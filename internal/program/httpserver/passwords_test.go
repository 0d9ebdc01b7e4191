package httpserver

import (
	"crypto/pbkdf2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/security/plain"
	"github.com/iggykafka/gateway/security/scram"
	"github.com/iggykafka/gateway/security/securitytest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestOnlyPasswordsThatAListenerAcceptsAreValid(t *testing.T) {
	users := &securitytest.Users{}
	for mechanism, password := range map[int8]string{security.ScramSHA256: "old", security.ScramSHA512: "new"} {
		hash, salt := security.ScramHash(mechanism), []byte("salt")
		salted, err := pbkdf2.Key(hash, password, salt, 4096, hash().Size())
		require.NoError(t, err)
		users.Fix("alice", mechanism, security.NewScramCredential(mechanism, salted, salt, 4096))
	}
	checker := scram.NewPasswords(users, nil)
	all := []sasl.Mechanism{plain.New(plain.Checked(checker)), scram.New(security.ScramSHA256, users), scram.New(security.ScramSHA512, users)}
	cfg := sasl.DefaultConfig()
	cfg.FailureDelay = 0
	s, err := sasl.New(cfg, all, nil, nil)
	require.NoError(t, err)
	for _, test := range []struct{ offered, want string }{
		{"SCRAM-SHA-512 PLAIN", "old new"}, // first, so that the old password is cached
		{"SCRAM-SHA-512", "new"},
		{"SCRAM-SHA-256", "old"},
		{"SCRAM-SHA-256 SCRAM-SHA-512", "old new"},
	} {
		var listener server.NamedListener
		listener.Protocol, listener.Mechanisms = "SASL_SSL", strings.Fields(test.offered)
		passwords := OfferedPasswords(s, []server.NamedListener{listener}, all, checker)
		var valid []string
		for _, password := range []string{"old", "new"} {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
			r.SetBasicAuth("alice", password)
			if _, err := passwords.Authenticate(r, s, "admin"); err == nil {
				valid = append(valid, password)
			}
		}
		require.Equal(t, strings.Fields(test.want), valid, test.offered)
	}
}
