package iggyusers

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/security/internal/revocation"
	"github.com/iggykafka/gateway/security/plain"
)

func TestSessionsEndOnlyIfTheirUserStaysDeleted(t *testing.T) {
	for name, c := range map[string]struct {
		then    func(*fake)
		revoked bool
	}{
		"deleted":             {func(*fake) {}, true},
		"created as inactive": {func(f *fake) { f.passwords["alice"], f.inactive = "secret", map[string]bool{"alice": true} }, true},
		"created again":       {func(f *fake) { f.passwords["alice"] = "new" }, false},
		"Iggy is unreachable": {func(f *fake) { f.err = backend.ErrUnavailable }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			server := &fake{passwords: map[string]string{"alice": "secret", "bob": "secret"}}
			p := New(server, DefaultConfig())
			defer p.Close()
			logIn := func(user string) error { return p.Verify(t.Context(), security.Requester{}, user, "secret") }
			require.NoError(t, logIn("alice"))
			require.NoError(t, logIn("bob"))
			alice, bob := revocation.Watch(p, "alice"), revocation.Watch(p, "bob")

			server.set(func() { delete(server.passwords, "alice") })
			time.Sleep(pollInterval + time.Second)
			require.False(t, alice(), name)
			require.ErrorIs(t, logIn("alice"), plain.ErrWrong, "the cache has forgotten the user")
			server.set(func() { c.then(server) })
			time.Sleep(revocation.Grace)
			require.Equal(t, c.revoked, alice(), name)
			require.False(t, bob(), name)
		})
	}
}

func TestADeactivatedUserLosesItsSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, p := open(t, func(*Config) {})
		require.NoError(t, p.Verify(t.Context(), security.Requester{}, "alice", "secret"))
		revoked := revocation.Watch(p, "alice")
		server.set(func() { server.inactive["alice"] = true })
		time.Sleep(pollInterval + revocation.Grace + time.Second)
		require.True(t, revoked())
		require.ErrorIs(t, p.Verify(t.Context(), security.Requester{}, "alice", "secret"), plain.ErrWrong)
	})
}
