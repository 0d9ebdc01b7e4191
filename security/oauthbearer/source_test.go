package oauthbearer

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

func TestPrivateCAAndToken(t *testing.T) {
	t.Parallel()
	set := setOf(t, "one")
	other := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write([]byte("token: " + r.Header.Get("Authorization"))) // #nosec G705 -- the test reads it
	}))
	defer other.Close()
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.Header.Get("Authorization") {
		case "Bearer new":
			_, _ = w.Write(set)
		case "Bearer moved":
			http.Redirect(w, r, other.URL, http.StatusFound)
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer issuer.Close()
	c := DefaultConfig()
	c.JWKS, c.JWKSCA, c.JWKSTokenFile = issuer.URL, filepath.Join(t.TempDir(), "ca"), filepath.Join(t.TempDir(), "token")
	require.ErrorContains(t, c.Check(), "sasl.oauthbearer.jwks_ca: ")
	require.NoError(t, os.WriteFile(c.JWKSCA, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw}), 0o600))
	keys := NewKeys(c, zap.NewNop())
	require.ErrorContains(t, keys.Start(t.Context()), "sasl.oauthbearer.jwks_token_file: ")

	fetch := func(token string) (string, error) {
		require.NoError(t, os.WriteFile(c.JWKSTokenFile, []byte(token), 0o600))
		raw, err := keys.source.read(t.Context())
		return string(raw), err
	}
	_, err := fetch("old")
	require.ErrorContains(t, err, "401")
	for token, want := range map[string]string{"new\r\n": string(set), "moved": "token: "} {
		got, err := fetch(token)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}

	c.JWKS = "keys.json"
	require.ErrorContains(t, c.Validate(), "jwks_ca: needs an https URL")
}
