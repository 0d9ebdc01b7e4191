package v08_test

import (
	"math"
	"net"
	"sync/atomic"
	"testing"
	"time"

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
	f := newFake(t, func(_ *fake, conn net.Conn, code uint32, _ []byte) (bool, bool) {
		switch code {
		case cmdTopic:
			var partitions atomic.Uint32
			partitions.Store(math.MaxUint16) // which may take 43 minutes
			answer(conn, 0, described(&partitions))
			return true, true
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
	go func() { deleted <- submitted(t, func() error { return c.DeleteTopic(t.Context(), anywhere) }) }()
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
	require.Zero(t, c.total(t, "timeouts_total"))
	require.Zero(t, redials(t, c))
	close(releaseDelete)
	require.NoError(t, <-deleted)

	// Afterwards silence counts as before.
	silent.Store(true)
	require.ErrorIs(t, submitted(t, func() error { return pollOnce(t, c) }), errDeadline)
}
