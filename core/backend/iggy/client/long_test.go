package client

import (
	"math"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"
)

// While the server makes or deletes partitions, which keeps it from everything else,
// other requests wait as long as that one may, and no connection is given up.
func TestOthersWaitForLongRequests(t *testing.T) {
	t.Parallel()
	begun, never := make(chan struct{}), make(chan struct{})
	releasePoll, releaseDelete := make(chan struct{}), make(chan struct{})
	defer close(never)
	var silent atomic.Bool
	f := newFake(t, func(_ *fake, _ net.Conn, code uint32, _ []byte) (bool, bool) {
		switch code {
		case cmdDeleteTopic:
			close(begun)
			<-releaseDelete
		case cmdPoll:
			<-releasePoll
			if silent.Load() {
				<-never
			}
		}
		return false, true
	})
	cfg := impatient(f.address())
	c := start(t, cfg)
	deleted, polled := make(chan error, 1), make(chan error, 1)
	const partitions = uint32(time.Hour / perPartition)
	stream, topic, err := anywhere.ids()
	require.NoError(t, err)
	go func() {
		deleted <- submitted(t, func() error {
			return c.change(t.Context(), partitions, opDeleteTopic, func(sdk iggcon.Client) error { return sdk.DeleteTopic(stream, topic) })
		})
	}()
	<-begun
	go func() { polled <- pollOnce(t, c) }()
	select {
	case err := <-polled:
		t.Fatalf("given up: %v", err)
	case <-time.After(3 * cfg.RequestTimeout): // the poll outlives its own timeout
	}
	require.True(t, c.Up())
	close(releasePoll)
	require.NoError(t, <-polled)
	require.Zero(t, value(t, c.metrics.timeouts))
	require.Zero(t, redials(t, c))
	close(releaseDelete)
	require.NoError(t, <-deleted)

	// Afterwards silence counts as before.
	silent.Store(true)
	require.ErrorIs(t, submitted(t, func() error { return pollOnce(t, c) }), errDeadline)
}

// A request does not time out while one of the client's own logins blocks the server.
func TestRequestsWaitForLogins(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &Client{cfg: Config{RequestTimeout: time.Second, ConnectTimeout: 5 * time.Second}}
		r := &request{began: time.Now()}
		time.Sleep(time.Second)
		require.Negative(t, c.loginDelay(r), "no login")
		c.loginEnd.Store(math.MaxInt64)
		require.Equal(t, time.Second, c.loginDelay(r), "during a login")
		c.suspect.Store(true)
		require.Zero(t, c.loginDelay(r), "a silent server")
		c.suspect.Store(false)
		c.loginEnd.Store(time.Now().UnixNano())
		time.Sleep(time.Second)
		require.Zero(t, c.loginDelay(r), "a whole timeout after the login")
		c.loginEnd.Store(math.MaxInt64)
		time.Sleep(4 * time.Second)
		require.Zero(t, c.loginDelay(r), "logins that never end")
	})
}
