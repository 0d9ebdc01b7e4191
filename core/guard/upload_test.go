package guard

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyResponsesGiveWayToAWaitingUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(6400, 0, time.Second)
		slow, response, waiter := b.Lease(), b.Lease(), b.Lease()
		slow.BeginUpload(3000, time.Minute, nil)
		require.NoError(t, slow.Reserve(t.Context(), 3000))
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
			"of 6400 bytes in use, 3000 are for Produce requests that are still arriving, and 0 for Fetch responses")
		require.Equal(t, time.Minute, waited)
	})
}

func TestUploadReservesTheRestOnceHalfOfTheBudgetIsInParts(t *testing.T) {
	b := NewBudget(6400, 0, 0)
	first, second := b.Lease(), b.LeaseAbove(50)
	first.BeginUpload(4000, 0, nil)
	require.NoError(t, first.Reserve(t.Context(), 3100))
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
	require.True(t, b.partial.TryAcquire(3200))
}

func TestUploadMayBeAsLargeAsTheBudget(t *testing.T) {
	l := NewBudget(6400, 0, 0).Lease()
	l.BeginUpload(6400, 0, nil)
	require.NoError(t, l.Reserve(t.Context(), 6400))
}
