package guard

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/requests/grace"
)

func TestOnlyResponsesGiveWayToAWaitingUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(6400, 0, time.Second)
		slow, response, waiter := b.Lease(), b.Lease(), b.Lease()
		slow.BeginUpload(1500, time.Minute, nil)
		require.NoError(t, slow.Reserve(t.Context(), 1500))
		require.NoError(t, response.Reserve(t.Context(), 3000))
		require.False(t, response.Sending(3000))

		var waited time.Duration
		refused := make(chan error)
		waiter.BeginUpload(301, time.Minute, func(d time.Duration) { waited = d })
		go func() { refused <- waiter.Reserve(t.Context(), 301) }()
		synctest.Wait()
		require.False(t, slow.Contended())
		require.True(t, response.Contended())
		other := b.Lease()
		require.NoError(t, other.Reserve(t.Context(), 400), "it passes the upload, and may use the reserve")
		require.EqualError(t, <-refused, "memory budget exhausted: could not reserve 301 bytes within 1m0s; "+
			"of 4900 bytes in use, 1500 are for Produce requests that are still arriving, and 0 for Fetch responses")
		require.Equal(t, time.Minute, waited)
	})
}

func TestUploadReservesTheRestOnceTooMuchIsInParts(t *testing.T) {
	b := NewBudget(6400, 0, 0)
	first, second := b.Lease(), b.LeaseAbove(50)
	first.BeginUpload(4000, 0, nil)
	require.NoError(t, first.Reserve(t.Context(), 1500))
	second.BeginUpload(1000, 0, nil)
	for _, step := range []struct{ bytes, held int64 }{{50, 0}, {100, 100}, {150, 950}, {700, 950}} {
		require.NoError(t, second.Reserve(t.Context(), step.bytes))
		require.Equal(t, step.held, second.Held())
	}
	second.EndUpload()
	require.NoError(t, second.Reserve(t.Context(), 10))
	require.EqualValues(t, 960, second.Held())

	first.Release()
	second.Release()
	require.Zero(t, b.arriving.Load())
	require.True(t, b.partial.TryAcquire(1600))
}

// The upload waits for the memory of the request with acks=0, which must therefore not wait for the upload.
func TestRequestInItsGracePeriodPassesUploadsAndUsesTheReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(6400, 0, time.Second)
		arrived, other, next := b.Lease(), b.Lease(), b.Lease()
		require.NoError(t, arrived.Reserve(t.Context(), 4800))
		require.NoError(t, other.Reserve(t.Context(), 1600))
		uploaded := make(chan error, 1)
		next.BeginUpload(1000, time.Hour, func(time.Duration) {})
		go func() { uploaded <- next.Reserve(t.Context(), 1000) }()
		time.AfterFunc(10*time.Second, other.Release)

		require.NoError(t, arrived.Reserve(grace.With(t.Context(), time.Minute, nil), 1600))
		arrived.Release()
		require.NoError(t, <-uploaded)
	})
}

func TestUploadMayBeAsLargeAsTheBudget(t *testing.T) {
	l := NewBudget(6400, 0, 0).Lease()
	l.BeginUpload(6400, 0, nil)
	require.NoError(t, l.Reserve(t.Context(), 6400))
}
