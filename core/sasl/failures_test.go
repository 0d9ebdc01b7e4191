package sasl_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
)

const sharedHost = "10.0.0.1"

// passwords is a mechanism whose tokens are "USER PASSWORD". It counts wrong guesses.
type passwords struct {
	cost    time.Duration
	guesses atomic.Int32
}

func (*passwords) Name() string { return "PASSWORDS" }

func (m *passwords) Begin(security.Requester) sasl.Exchange { return m }

func (*passwords) User(token []byte) string {
	user, _, _ := strings.Cut(string(token), " ")
	return user
}

func (m *passwords) Next(ctx context.Context, token []byte) ([]byte, *sasl.Login, error) {
	time.Sleep(m.cost)
	user, password, _ := strings.Cut(string(token), " ")
	switch password {
	case "right":
		return nil, &sasl.Login{Principal: security.User(user)}, nil
	case "unavailable":
		return nil, nil, sasl.ErrUnavailable
	}
	m.guesses.Add(1)
	if err := ctx.Err(); err != nil {
		return nil, nil, err
	}
	return nil, nil, &sasl.Refused{User: user}
}

// oauthTokens is the passwords mechanism under the name of OAUTHBEARER.
type oauthTokens struct{ *passwords }

func (oauthTokens) Name() string { return "OAUTHBEARER" }

// guessing runs clients against the passwords mechanism, in a synctest bubble.
type guessing struct {
	*passwords
	t       *testing.T
	sasl    *sasl.Sasl
	clients sync.WaitGroup
}

func newGuessing(t *testing.T, cfg sasl.Config, cost time.Duration, opts ...sasl.Option) *guessing {
	g := &guessing{passwords: &passwords{cost: cost}, t: t}
	var err error
	g.sasl, err = sasl.New(cfg, []sasl.Mechanism{g.passwords}, nil, nil, opts...)
	require.NoError(t, err)
	t.Cleanup(g.clients.Wait)
	return g
}

// attempt sends one token, and disconnects after the timeout.
func (g *guessing) attempt(host, token string, timeout time.Duration) dispatch.Session {
	ctx, cancel := context.WithTimeout(g.t.Context(), timeout)
	defer cancel()
	session := g.sasl.Session(security.Requester{Host: host}, nil)
	session.Handshake(1, g.Name())
	session.Authenticate(ctx, []byte(token))
	return session
}

// guess starts connections that retry wrong passwords until the test ends.
func (g *guessing) guess(host string, connections int, timeout time.Duration, user func() string) {
	for range connections {
		g.clients.Go(func() {
			for g.t.Context().Err() == nil {
				g.attempt(host, user()+" wrong", timeout)
			}
		})
	}
}

// delay authenticates with the right password, and returns the time beyond that of the check.
func (g *guessing) delay(host, user string) time.Duration {
	g.t.Helper()
	began := time.Now()
	require.True(g.t, g.attempt(host, user+" right", time.Minute).LoggedIn())
	return time.Since(began) - g.cost
}

func fixedUser(user string) func() string { return func() string { return user } }

// rotatingUsers returns the names prefix1 to prefixN, over and over.
func rotatingUsers(prefix string, n int32) func() string {
	var next atomic.Int32
	return func() string { return fmt.Sprint(prefix, next.Add(1)%n+1) }
}

func newUsers() func() string { return rotatingUsers("user", 1<<30) }

// However slow the checks are, a client that waits for its refusals holds one slot per connection.
func TestSlowChecksUseNoMoreSlots(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGuessing(t, sasl.DefaultConfig(), 100*time.Millisecond)
		g.guess(sharedHost, 20, time.Minute, fixedUser("alice"))
		time.Sleep(30 * time.Second)
		require.True(t, g.attempt(sharedHost, "alice wrong", time.Minute).FailedWithinLimit())
	})
}

func TestWrongPasswordDelaysNobody(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		connections   int
		cost, timeout time.Duration
	}{
		"many connections": {20, 5 * time.Millisecond, time.Minute},
		"slow checks":      {3, 250 * time.Millisecond, time.Minute},
		"short timeout":    {3, 5 * time.Millisecond, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGuessing(t, sasl.DefaultConfig(), c.cost)
				g.guess(sharedHost, c.connections, c.timeout, fixedUser("alice"))
				for i := range 40 {
					time.Sleep(777 * time.Millisecond)
					require.Zero(t, g.delay(sharedHost, "alice"))
					require.Zero(t, g.delay(sharedHost, fmt.Sprint("new", i)))
				}
				require.True(t, g.attempt(sharedHost, "alice wrong", time.Minute).FailedWithinLimit())
			})
		})
	}
}

// The documented bounds hold for guessers that use many connections and do not wait for
// the response. Users whose slots they do not need are not delayed.
func TestBruteForceIsBounded(t *testing.T) {
	t.Parallel()
	const period, periods = 5 * time.Second, 4
	for name, c := range map[string]struct {
		guessers   []func() string
		perPeriod  int32
		unaffected string
	}{
		"one user":           {[]func() string{fixedUser("alice")}, 32, "newcomer"},
		"rotating users":     {[]func() string{newUsers()}, 64, "regular"},
		"known and rotating": {[]func() string{rotatingUsers("known", 4), newUsers()}, 128, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGuessing(t, sasl.DefaultConfig(), time.Millisecond)
				for _, user := range []string{"regular", "known1", "known2", "known3", "known4"} {
					g.delay(sharedHost, user)
				}
				for _, users := range c.guessers {
					g.guess(sharedHost, 100, 500*time.Millisecond, users)
				}
				time.Sleep(periods*period - time.Second)
				require.Equal(t, periods*c.perPeriod, g.guesses.Load())
				require.Zero(t, g.delay("10.0.0.2", "alice"), "another address")
				if c.unaffected != "" {
					require.Zero(t, g.delay(sharedHost, c.unaffected))
				}
			})
		})
	}
}

func TestBruteForceFromManyAddressesIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGuessing(t, sasl.DefaultConfig(), time.Millisecond)
		g.delay(sharedHost, "regular")
		g.guess(sharedHost, 1, time.Minute, fixedUser("misconfigured"))
		for i := range 12 {
			g.guess(fmt.Sprint("10.0.1.", i), 60, time.Minute, newUsers())
		}
		time.Sleep(12 * time.Second)
		before := g.guesses.Load()
		time.Sleep(10 * time.Second)
		require.LessOrEqual(t, g.guesses.Load()-before, int32(2*256))
		require.Zero(t, g.delay(sharedHost, "regular"))
		require.Zero(t, g.delay("10.0.0.2", "newcomer"))
		require.Less(t, g.delay(sharedHost, "newcomer"), 5*time.Second, "it goes before the guessers")
	})
}

// Addresses whose handshakes are throttled need the shared slots from their first guess.
func TestThrottledHandshakesShareSlots(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		suspects := security.NewCPULimiterWithSlots(1).Suspects
		g := newGuessing(t, sasl.DefaultConfig(), time.Millisecond, sasl.WithThrottledAddresses(suspects))
		for i := range 300 {
			host := fmt.Sprintf("10.1.%d.%d", i/100, i%100)
			for range 8 {
				suspects.Opens(security.Source(host)).Lost()
			}
			g.attempt(host, "alice wrong", 2*time.Millisecond)
		}
		require.EqualValues(t, 256, g.guesses.Load())
	})
}

func TestWhatUsesFailureSlots(t *testing.T) {
	t.Parallel()
	const cost = 2 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		g := newGuessing(t, sasl.DefaultConfig(), cost)
		for range 100 {
			require.False(t, g.attempt(sharedHost, "alice unavailable", time.Minute).FailedWithinLimit())
			require.Zero(t, g.delay(sharedHost, "alice"))
		}
		for i := range 100 { // each client disconnects during its check
			require.Equal(t, i < 32, g.attempt(sharedHost, "alice wrong", cost/2).FailedWithinLimit())
		}
		require.EqualValues(t, 32, g.guesses.Load())
		require.False(t, g.attempt(sharedHost, "alice wrong", time.Minute).FailedWithinLimit(), "it had to wait")
		require.EqualValues(t, 33, g.guesses.Load())
		require.Zero(t, g.delay(sharedHost, "alice"), "no slot was lost")

		unlimited := sasl.DefaultConfig()
		unlimited.FailureDelay = 0
		g = newGuessing(t, unlimited, cost)
		for range 100 {
			require.False(t, g.attempt(sharedHost, "alice wrong", time.Minute).FailedWithinLimit())
		}
		require.Zero(t, g.delay(sharedHost, "alice"))
	})
}

// Refused tokens are limited like wrong passwords, but in slots of their own.
func TestRefusedTokensDelayNoPassword(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := sasl.DefaultConfig()
		g := newGuessing(t, cfg, 0)
		tokens := oauthTokens{&passwords{}}
		present := func(token string) error {
			_, err := g.sasl.Verify(t.Context(), security.Requester{Host: sharedHost}, tokens, []byte(token))
			return err
		}
		known := []string{"app1", "app2", "app3"}
		for _, user := range known {
			require.NoError(t, present(user+" right"))
		}
		require.Zero(t, g.delay(sharedHost, "shipping"))

		for _, user := range append(known, "new1", "new2", "new3") {
			for range 40 {
				g.clients.Go(func() { _ = present(user + " wrong") })
			}
		}
		time.Sleep(cfg.MaxFailureDelay / 2)
		require.EqualValues(t, 64+64, tokens.guesses.Load(), "the slots of known users, and of all others")
		require.Zero(t, g.delay(sharedHost, "shipping"), "a known user")
		require.Zero(t, g.delay(sharedHost, "billing"), "a new user")
		require.Zero(t, g.delay(sharedHost, "app1"), "a name that refused tokens claim")
		g.clients.Wait()
	})
}

func TestVerifySharesTheLimitsOfSessions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := sasl.DefaultConfig()
		g := newGuessing(t, cfg, 0)
		verify := func(token string) (security.Principal, error) {
			return g.sasl.Verify(t.Context(), security.Requester{Host: sharedHost}, g.passwords, []byte(token))
		}
		_, err := verify("alice unavailable")
		require.ErrorIs(t, err, sasl.ErrUnavailable)
		for range 20 {
			g.clients.Go(func() { g.attempt(sharedHost, "alice wrong", time.Minute) })
			g.clients.Go(func() {
				if _, err := verify("alice wrong"); !errors.As(err, new(*sasl.Refused)) {
					t.Error(err)
				}
			})
		}
		time.Sleep(cfg.MaxFailureDelay / 2)
		require.EqualValues(t, 32, g.guesses.Load())
		who, err := verify("bob right")
		require.NoError(t, err)
		require.Equal(t, security.User("bob"), who)
		g.clients.Wait()
	})
}
