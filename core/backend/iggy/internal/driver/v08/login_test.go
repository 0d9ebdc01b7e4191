package v08_test

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
