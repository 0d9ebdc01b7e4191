package iggyusers

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/security/plain"
)

// While Iggy is busy or unreachable, the cache alone distinguishes a correct
// password from a wrong one.
func TestGuessesAtACachedPasswordAreLimited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, p := open(t, func(c *Config) { c.LoginRate = 1000 })
		logins, err := sasl.New(sasl.DefaultConfig(), []sasl.Mechanism{plain.New(p)}, nil, nil)
		require.NoError(t, err)
		login := func(user, password string) error {
			session := logins.Session(security.Requester{Host: "10.0.0.7"}, nil)
			session.Handshake(1, plain.Name)
			return session.Authenticate(t.Context(), []byte("\x00"+user+"\x00"+password)).Err
		}
		// failFor returns the virtual time that 100 unchecked attempts take.
		failFor := func(user string) time.Duration {
			began := time.Now()
			for i := range 100 {
				require.ErrorIs(t, login(user, fmt.Sprint("guess", i)), sasl.ErrUnavailable, "the client may retry")
			}
			return time.Since(began)
		}
		require.NoError(t, login("alice", "secret"))
		f.set(func() { f.err = backend.ErrUnavailable })

		require.Zero(t, failFor("bob"), "without a cached password, an attempt reveals nothing")
		require.Equal(t, 15*time.Second, failFor("alice"), "32 guesses per 5 s")
		require.NoError(t, login("alice", "secret"))
		time.Sleep(p.cfg.CacheTime)
		require.Zero(t, failFor("alice"), "the entry has expired")
	})
}
