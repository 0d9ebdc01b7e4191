package v08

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

// listing returns a settler whose server always gives the same response, and its log.
func listing(clients []string, err error) (*settler, *observer.ObservedLogs) {
	core, logs := observer.New(zapcore.WarnLevel)
	list := func(context.Context) ([]string, error) { return clients, err }
	return &settler{clients: list, timeout: 10 * time.Second, log: zap.New(core)}, logs
}

// A user who may not list clients gets a fixed wait, and one warning.
func TestSettleBlind(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, logs := listing(nil, ierror.ErrUnauthorized)
		began := time.Now()
		for range 2 {
			require.NoError(t, s.await(t.Context(), "10.0.0.1:1", false))
		}
		require.Equal(t, 2*blindWait, time.Since(began))
		require.Equal(t, 1, logs.Len())
		require.Contains(t, logs.All()[0].Message, "read_servers")
	})
}

// A server that lists a connection forever has lost track of it.
func TestSettleListedForGood(t *testing.T) {
	t.Parallel()
	d, err := New(driver.Config{RequestTimeout: time.Second}, driver.Options{})
	require.NoError(t, err)
	require.Equal(t, 2*d.cfg.RequestTimeout, d.settler.timeout)
	synctest.Test(t, func(t *testing.T) {
		s, logs := listing([]string{"10.0.0.1:1"}, nil)
		ctx, cancel := context.WithTimeout(t.Context(), s.timeout)
		defer cancel()
		require.ErrorIs(t, s.await(ctx, "10.0.0.1:1", false), context.DeadlineExceeded)
		require.NoError(t, s.await(t.Context(), "10.0.0.1:1", false))
		require.Equal(t, 1, logs.Len())

		began := time.Now()
		require.NoError(t, s.await(t.Context(), "10.0.0.1:2", false))
		require.Zero(t, time.Since(began), "a connection that is not listed needs no wait")
		require.NoError(t, s.await(t.Context(), "10.0.0.1:2", true))
		require.Equal(t, silenceWait, time.Since(began), "except after a timeout")
	})
}
