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

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
)

// slow is a mechanism whose tokens take a second, and that counts them.
type slow struct{ running, most atomic.Int32 }

func (*slow) Name() string { return "SLOW" }

func (m *slow) Begin(who security.Requester) sasl.Exchange { return slowExchange{m, who} }

type slowExchange struct {
	m   *slow
	who security.Requester
}

func (e slowExchange) Next(ctx context.Context, _ []byte) ([]byte, *sasl.Login, error) {
	now := e.m.running.Add(1)
	defer e.m.running.Add(-1)
	e.m.most.Store(max(now, e.m.most.Load()))
	select {
	case <-time.After(time.Second):
		return nil, &sasl.Login{Principal: security.User("alice")}, nil
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
}

func slowly(t *testing.T, all, perAddress int) (*slow, *sasl.Sasl) {
	cfg := sasl.DefaultConfig()
	cfg.MaxLogins, cfg.MaxLoginsPerAddress = all, perAddress
	m := &slow{}
	s, err := sasl.New(cfg, []sasl.Mechanism{m}, nil, nil)
	require.NoError(t, err)
	return m, s
}

// No more than sasl.max_logins authentications are checked at once.
func TestLoginsAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, sasls := slowly(t, 4, 2)
		var done sync.WaitGroup
		for i := range 20 {
			done.Go(func() {
				s := sasls.Session(security.Requester{Host: fmt.Sprintf("10.0.0.%d", i)}, nil)
				s.Handshake(1, "SLOW")
				require.NoError(t, s.Authenticate(t.Context(), nil).Err)
			})
		}
		began := time.Now()
		done.Wait()
		require.Equal(t, 5*time.Second, time.Since(began))
		require.EqualValues(t, 4, m.most.Load())
	})
}

// A thousand authentications from one address leave slots for other addresses.
func TestOneAddressHoldsItsShare(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, sasls := slowly(t, 4, 2)
		flood, stop := context.WithCancel(t.Context())
		var done sync.WaitGroup
		for range 1000 {
			done.Go(func() {
				s := sasls.Session(security.Requester{Host: "10.0.0.7"}, nil)
				s.Handshake(1, "SLOW")
				s.Authenticate(flood, nil)
			})
		}
		synctest.Wait()
		began := time.Now()
		s := sasls.Session(security.Requester{Host: "10.0.0.8"}, nil)
		s.Handshake(1, "SLOW")
		require.NoError(t, s.Authenticate(t.Context(), nil).Err)
		require.Equal(t, time.Second, time.Since(began), "it did not wait")
		stop()
		done.Wait()
	})
}

// If the wait for a slot or the check itself times out, the connection closes
// without a response.
func TestTurnsThatDoNotCome(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, sasls := slowly(t, 1, 1)
		var done sync.WaitGroup
		var closed atomic.Int32
		for range 15 {
			done.Go(func() {
				s := sasls.Session(security.Requester{Host: "10.0.0.7"}, nil)
				s.Handshake(1, "SLOW")
				if a := s.Authenticate(t.Context(), nil); a.Err != nil {
					require.ErrorIs(t, a.Err, context.DeadlineExceeded)
					closed.Add(1)
				}
			})
		}
		began := time.Now()
		done.Wait()
		require.Equal(t, 10*time.Second, time.Since(began))
		require.GreaterOrEqual(t, closed.Load(), int32(5))
	})
}

// guessed is a mechanism whose checks take some time, and whose token decides
// the outcome.
type guessed struct{}

const looking = 10 * time.Millisecond

func (guessed) Name() string { return "GUESSED" }

func (guessed) Begin(security.Requester) sasl.Exchange { return guessedExchange{} }

type guessedExchange struct{}

func (guessedExchange) Next(ctx context.Context, token []byte) ([]byte, *sasl.Login, error) {
	time.Sleep(looking)
	switch string(token) {
	case "away":
		return nil, nil, sasl.ErrUnavailable
	case "more":
		return nil, nil, nil
	}
	if string(token) != "right" {
		return nil, nil, &sasl.Refused{Cause: errors.New("wrong")}
	}
	return nil, &sasl.Login{Principal: security.User("alice")}, nil
}

// hung is a mechanism that never returns a result.
type hung struct{}

func (hung) Name() string { return "HUNG" }

func (hung) Begin(security.Requester) sasl.Exchange { return hungExchange{} }

type hungExchange struct{}

func (hungExchange) Next(ctx context.Context, _ []byte) ([]byte, *sasl.Login, error) {
	<-ctx.Done()
	return nil, nil, fmt.Errorf("%w: %w", sasl.ErrUnavailable, ctx.Err())
}

// An address sends guesses faster than they are checked, until its queue is
// longer than clients wait. Many legitimate clients at that address still
// authenticate soon, even with several tokens. In arrival order, all of them
// would time out.
func TestNeighboursOfAGuesser(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, err := sasl.New(sasl.DefaultConfig(), []sasl.Mechanism{guessed{}}, nil, nil)
		require.NoError(t, err)
		login := func(tokens ...string) bool {
			session := s.Session(security.Requester{Host: "10.0.0.1"}, nil)
			session.Handshake(1, "GUESSED")
			for _, token := range tokens {
				if a := session.Authenticate(t.Context(), []byte(token)); a.Err != nil || a.Code != 0 {
					return false
				}
			}
			return true
		}
		var all sync.WaitGroup
		var soon, tried atomic.Int32
		for i := range 600 {
			all.Go(func() { login("wrong") })
			if i >= 300 && i%10 == 0 {
				all.Go(func() {
					time.Sleep(time.Duration(i%7) * 10 * time.Millisecond)
					began := time.Now()
					tried.Add(1)
					if login("more", "more", "right") && time.Since(began) < 5*time.Second {
						soon.Add(1)
					}
				})
			}
			time.Sleep(100 * time.Millisecond) // faster than the failure limit
		}
		all.Wait()
		require.Greater(t, soon.Load(), tried.Load()/5)
		time.Sleep(time.Minute)
		began := time.Now()
		require.True(t, login("right"))
		require.Equal(t, looking, time.Since(began), "no place is lost")
	})
}

// If a throttled address's queue is shorter than clients wait, all legitimate
// clients authenticate, even those that wait for some seconds.
func TestNeighboursOfAFewGuessers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, err := sasl.New(sasl.DefaultConfig(), []sasl.Mechanism{guessed{}}, nil, nil)
		require.NoError(t, err)
		login := func(token string) bool {
			session := s.Session(security.Requester{Host: "10.0.0.1"}, nil)
			session.Handshake(1, "GUESSED")
			a := session.Authenticate(t.Context(), []byte(token))
			return a.Err == nil && a.Code == 0
		}
		var all sync.WaitGroup
		for range 50 { // more connections than a user has failure slots
			all.Go(func() {
				for range 20 {
					login("wrong")
				}
			})
		}
		time.Sleep(5 * time.Second)
		for i := range 50 {
			all.Go(func() {
				time.Sleep(time.Duration(i) * time.Second)
				if !login("right") {
					t.Error("somebody was kept out")
				}
			})
		}
		all.Wait()
	})
}

// Brute-force attempts from many addresses queue for longer than clients wait.
// They do not lock out clients that share an address with someone whose
// password is wrong, either at the first authentication or at a
// re-authentication.
func TestNeighboursOfAWrongPassword(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, err := sasl.New(sasl.DefaultConfig(), []sasl.Mechanism{guessed{}}, nil, nil)
		require.NoError(t, err)
		login := func(host string, tokens ...string) bool {
			session := s.Session(security.Requester{Host: host}, nil)
			session.Handshake(1, "GUESSED")
			for _, token := range tokens {
				if a := session.Authenticate(t.Context(), []byte(token)); a.Err != nil || a.Code != 0 {
					return false
				}
			}
			return true
		}
		began := time.Now()
		over := func() bool { return time.Since(began) > 2*time.Minute }
		var all sync.WaitGroup
		for i := range 60 * 5 { // more connections than there are shared slots
			all.Go(func() {
				for !over() {
					login(fmt.Sprintf("10.0.1.%d", i%60), "wrong")
				}
			})
		}
		all.Go(func() {
			for !over() {
				login("10.0.0.1", "wrong")
				time.Sleep(time.Second)
			}
		})
		time.Sleep(20 * time.Second)
		var in, out atomic.Int32
		for range 10 {
			all.Go(func() {
				for !over() {
					if login("10.0.0.1", "more", "right") {
						in.Add(1)
					} else {
						out.Add(1)
					}
					time.Sleep(time.Second)
				}
			})
		}
		all.Wait()
		require.Greater(t, in.Load(), 4*out.Load(), "%d were kept out", out.Load())
		time.Sleep(time.Minute)
		since := time.Now()
		require.True(t, login("10.0.0.1", "right"))
		require.Equal(t, looking, time.Since(since), "no place is lost")
	})
}

// A client that disconnects during its check is not counted as unavailable,
// because alerts use that count.
func TestLeftIsNotUnavailable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		reg := prometheus.NewRegistry()
		s, err := sasl.New(sasl.DefaultConfig(), []sasl.Mechanism{hung{}}, nil, reg)
		require.NoError(t, err)
		session := s.Session(security.Requester{Host: "10.0.0.1"}, nil)
		session.Handshake(1, "HUNG")
		ctx, hangUp := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, hangUp)
		require.Error(t, session.Authenticate(ctx, nil).Err)
		require.NoError(t, testutil.GatherAndCompare(reg, strings.NewReader(`
# HELP kafka_gateway_logins_total Initial SASL authentications, by mechanism and result: success, refused, left (the client disconnected) or unavailable (the credentials could not be checked).
# TYPE kafka_gateway_logins_total counter
kafka_gateway_logins_total{mechanism="HUNG",result="left"} 1
`), "kafka_gateway_logins_total"))
	})
}
