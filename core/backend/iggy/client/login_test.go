package client

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

func TestLoginSlowerThanTheConnectTimeout(t *testing.T) {
	t.Parallel()
	const timeout = 100 * time.Millisecond
	f := newFake(t, func(_ *fake, _ net.Conn, code uint32, _ []byte) (handled, keep bool) {
		if code == cmdLogin {
			time.Sleep(timeout * 3 / 2)
		}
		return false, true
	})
	cfg := small(f.address())
	cfg.ConnectTimeout = timeout
	require.True(t, start(t, cfg).Up())
}

func TestLoginTimeoutFollowsTheServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var timeouts driver.LoginTimeout
		for _, step := range []struct{ timeout, takes time.Duration }{{5, 5}, {10, 10}, {20, 20}, {30, 7}, {14, 0}, {5, 0}} {
			ctx, end := timeouts.Begin(t.Context(), 5*time.Second)
			deadline, _ := ctx.Deadline()
			require.Equal(t, step.timeout*time.Second, time.Until(deadline))
			time.Sleep(step.takes * time.Second)
			end()
		}
	})
}
