package grace

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// waitFor returns how long a request can wait for an event that comes after a delay.
func waitFor(ctx context.Context, timeout, delay time.Duration) time.Duration {
	began := time.Now()
	ctx, end := WithTimeout(ctx, timeout)
	defer end()
	select {
	case <-ctx.Done():
	case <-time.After(delay):
	}
	return time.Since(began)
}

func TestAllWaitsShareOnePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.False(t, Granted(t.Context()))
		require.Equal(t, 10*time.Second, waitFor(t.Context(), 10*time.Second, time.Hour))

		ctx := With(t.Context(), time.Minute, nil)
		require.True(t, Granted(ctx))
		require.Equal(t, time.Second, waitFor(ctx, 10*time.Second, time.Second))
		require.Equal(t, 30*time.Second, waitFor(ctx, 10*time.Second, 30*time.Second))
		require.Equal(t, 50*time.Second, waitFor(ctx, 10*time.Second, time.Hour))
		require.Equal(t, 10*time.Second, waitFor(ctx, 10*time.Second, time.Hour))
	})
}

func TestRevokedPeriodLeavesTheTimeout(t *testing.T) {
	for after, want := range map[time.Duration]time.Duration{time.Second: 10 * time.Second, 20 * time.Second: 20 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			revoked := make(chan struct{})
			time.AfterFunc(after, func() { close(revoked) })
			require.Equal(t, want, waitFor(With(t.Context(), time.Minute, revoked), 10*time.Second, time.Hour))
		})
	}
}
