package pool

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

func TestLoginTimeoutFollowsTheServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var timeouts logins
		for _, step := range []struct{ timeout, takes time.Duration }{{5, 5}, {10, 10}, {20, 20}, {30, 7}, {14, 0}, {5, 0}} {
			ctx, end := timeouts.begin(t.Context(), 5*time.Second)
			deadline, _ := ctx.Deadline()
			require.Equal(t, step.timeout*time.Second, time.Until(deadline))
			time.Sleep(step.takes * time.Second)
			end(nil)
		}
	})
}

// A request does not time out while one of the pool's own logins blocks the server.
func TestRequestsWaitForLogins(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		timeouts := newTimeouts(driver.Config{RequestTimeout: time.Second, ConnectTimeout: 5 * time.Second})
		time.Sleep(time.Second)
		require.Zero(t, timeouts.left(0, false), "no login")
		end := timeouts.beginLogin()
		require.Equal(t, time.Second, timeouts.left(0, false), "during a login")
		require.Zero(t, timeouts.left(0, true), "a silent server")
		end()
		time.Sleep(time.Second)
		require.Zero(t, timeouts.left(0, false), "a whole timeout after the login")
		timeouts.beginLogin()
		time.Sleep(4 * time.Second)
		require.Zero(t, timeouts.left(0, false), "logins that never end")
	})
}

func TestRequestsWaitForWork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		timeouts := newTimeouts(driver.Config{RequestTimeout: time.Second})
		end := timeouts.beginWork(&Request{Work: time.Minute})
		require.Equal(t, 61*time.Second, timeouts.left(0, false))
		time.Sleep(10 * time.Second)
		end()
		require.Equal(t, time.Second, timeouts.left(0, false), "the work has ended early")
		timeouts.beginWork(&Request{Work: time.Minute, Async: true})()
		require.Equal(t, 61*time.Second, timeouts.left(0, false), "the work outlasts its response")
	})
}

// However often a connection has failed, the next attempt comes within MaxBackoff.
func TestBackoffIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := worker{pool: newPool(t, config("127.0.0.1:1"), zap.NewNop())}
		w.pool.cfg.MaxBackoff = time.Second
		w.pool.state.failed(ErrUnreachable)
		for w.failures = 1; w.failures < 100; w.failures++ {
			began := time.Now()
			w.backOff(t.Context(), ErrUnreachable)
			require.GreaterOrEqual(t, time.Since(began), firstBackoff/2)
			require.LessOrEqual(t, time.Since(began), w.pool.cfg.MaxBackoff)
		}
	})
}
