package iggy

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func TestTokenExpiry(t *testing.T) {
	t.Parallel()
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		server := start(t)
		cfg := configFor(server)
		require.Empty(t, ExpiryChecks(cfg), "a password does not expire")

		native := iggytest.NewNative(server, nil)
		defer native.Close()
		before := time.Now().Truncate(time.Second)
		token, err := native.CreateToken("gateway", 48*time.Hour)
		require.NoError(t, err)
		after := time.Now()
		iggytest.Token(t, server) // one that never expires

		cfg.TokenFile = filepath.Join(t.TempDir(), "token")
		require.NoError(t, os.WriteFile(cfg.TokenFile, []byte(token), 0o600))
		check := ExpiryChecks(cfg)[0]
		require.NoError(t, os.WriteFile(cfg.TokenFile, []byte("not-a-token"), 0o600))
		found, err := check.Read(t.Context())
		require.NoError(t, err, "a running gateway keeps its first token")
		require.Len(t, found, 1)
		require.WithinRange(t, found[`the Iggy user's token "gateway"`].Add(-48*time.Hour), before, after)

		_, err = ExpiryChecks(cfg)[0].Read(t.Context())
		require.ErrorContains(t, err, "iggy.token")
	})
}
