package pool

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// listing returns a settler, a server that always gives the same response, and the log.
func listing(clients []string, err error) (*Settler, func(context.Context) ([]string, error), *observer.ObservedLogs) {
	core, logs := observer.New(zapcore.WarnLevel)
	list := func(context.Context) ([]string, error) { return clients, err }
	return &Settler{Timeout: 10 * time.Second, Log: zap.New(core)}, list, logs
}

// A user who may not list clients gets one eviction and a fixed wait for each connection, and one warning.
func TestSettleBlind(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, list, logs := listing(nil, ierror.ErrUnauthorized)
		began := time.Now()
		evictions := 0
		evict := func(context.Context) { evictions++ }
		for range 2 {
			require.NoError(t, s.Await(t.Context(), ClosedConn{Peer: "10.0.0.1:1", List: list, Evict: evict}))
		}
		require.Equal(t, 2, evictions)
		require.Equal(t, 2*blindWait, time.Since(began))
		require.Equal(t, 1, logs.Len())
		require.Contains(t, logs.All()[0].Message, "read_servers")
	})
}

// A server that lists a connection forever has lost track of it.
func TestSettleListedForGood(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, list, logs := listing([]string{"10.0.0.1:1"}, nil)
		ctx, cancel := context.WithTimeout(t.Context(), s.Timeout)
		defer cancel()
		require.ErrorIs(t, s.Await(ctx, ClosedConn{Peer: "10.0.0.1:1", List: list}), context.DeadlineExceeded)
		require.NoError(t, s.Await(t.Context(), ClosedConn{Peer: "10.0.0.1:1", List: list}))
		require.Equal(t, 1, logs.Len())

		began := time.Now()
		require.NoError(t, s.Await(t.Context(), ClosedConn{Peer: "10.0.0.1:2", List: list}))
		require.Zero(t, time.Since(began), "a connection that is not listed needs no wait")
		require.NoError(t, s.Await(t.Context(), ClosedConn{Peer: "10.0.0.1:2", TimedOut: true, List: list}))
		require.Equal(t, silenceWait, time.Since(began), "except after a timeout")
	})
}

// The time for which the server is unreachable does not count towards the timeout.
func TestSettleOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, _, logs := listing(nil, nil)
		began := time.Now()
		list := func(context.Context) ([]string, error) {
			switch at := time.Since(began); {
			case at > 0 && at < time.Minute:
				return nil, driver.Unavailable(ErrUnreachable)
			case at < time.Minute+time.Second:
				return []string{"10.0.0.1:1"}, nil
			}
			return nil, nil
		}
		require.NoError(t, s.Await(t.Context(), ClosedConn{Peer: "10.0.0.1:1", List: list}))
		require.Zero(t, logs.Len())
	})
}

// A server that ignores evictions must not stop a partition for good.
func TestSettleLimitsEvictions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, list, logs := listing([]string{"10.0.0.1:1"}, nil)
		ctx, cancel := context.WithTimeout(t.Context(), s.Timeout+time.Second)
		defer cancel()
		hang := func(ctx context.Context) { <-ctx.Done() }
		require.NoError(t, s.Await(ctx, ClosedConn{Peer: "10.0.0.1:1", List: list, Evict: hang}))
		require.Equal(t, 1, logs.FilterMessageSnippet("iggy.standby").Len())
	})
}

// An eviction that meets a second outage does not use up the timeout.
func TestSettleEvictsAgainAfterAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, _, logs := listing(nil, nil)
		clients, evictions, outageEnd := []string{"10.0.0.1:1"}, 0, time.Now()
		list := func(context.Context) ([]string, error) {
			if time.Now().Before(outageEnd) {
				return nil, driver.Unavailable(ErrUnreachable)
			}
			return clients, nil
		}
		evict := func(ctx context.Context) {
			evictions++
			if evictions > 1 {
				clients = nil
				return
			}
			outageEnd = time.Now().Add(time.Minute)
			<-ctx.Done()
		}
		require.NoError(t, s.Await(t.Context(), ClosedConn{Peer: "10.0.0.1:1", List: list, Evict: evict}))
		require.Equal(t, 2, evictions)
		require.Zero(t, logs.Len())
	})
}
