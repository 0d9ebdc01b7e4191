package guard

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// Grants are whole until half of the share is used, then shrink. They never touch the other
// half of the budget.
func TestElasticGrantsShrink(t *testing.T) {
	t.Parallel()
	b := NewBudget(12800, 0, 0)
	l := b.Lease()
	for _, want := range []int64{3000, 200, 100, 96} {
		require.Equal(t, want, l.ReserveElastic(0, 3000))
	}
	require.EqualValues(t, 3000, l.ReserveElastic(3000, 3000), "a minimum is granted while it fits")
	require.Zero(t, l.ReserveElastic(5, 5))
	require.EqualValues(t, 4, l.ReserveElastic(4, 10))

	small := b.LeaseAbove(64)
	require.Zero(t, small.ReserveElastic(65, 65))
	require.EqualValues(t, 64, small.ReserveElastic(0, 1000), "the uncharged part is always available")

	other := b.Lease()
	require.NoError(t, other.Reserve(t.Context(), 6400))
	l.Release()
	require.NoError(t, other.Reserve(t.Context(), 6400))
	require.Zero(t, l.ReserveElastic(0, 10), "other requests may use the whole budget")
	other.Release()
	require.Zero(t, b.Stats().Used)
	require.EqualValues(t, 6400, l.ReserveElastic(6400, 6400), "the whole share was returned")
}

func TestAwaitElastic(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(100, 0, 5*time.Second)
		await := func(l *Lease, n int64) bool {
			ok, err := l.AwaitElastic(t.Context(), n)
			require.NoError(t, err)
			return ok
		}
		holder, waiter, other := b.Lease(), b.Lease(), b.Lease()
		require.True(t, await(&holder, 40))
		require.EqualValues(t, 10, waiter.ReserveElastic(10, 10))

		got := make(chan bool)
		go func() { got <- await(&waiter, 20) }()
		synctest.Wait()
		require.EqualValues(t, 40, b.Stats().Used, "a waiting lease holds nothing")
		require.NoError(t, other.Reserve(t.Context(), 60), "other requests do not queue behind it")
		other.Release()
		require.False(t, <-got)
		require.Equal(t, Stats{Total: 100, Used: 40, Waits: 1, Waited: 5 * time.Second}, b.Stats())

		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := waiter.AwaitElastic(canceled, 20)
		require.ErrorIs(t, err, context.Canceled)

		go func() { got <- await(&waiter, 70) }()
		synctest.Wait()
		holder.Release()
		require.True(t, <-got, "a response may be larger than the share")
		require.Zero(t, holder.ReserveElastic(1, 1))
		_, err = waiter.AwaitElastic(t.Context(), 101)
		require.ErrorIs(t, err, ErrBudget)
		require.Zero(t, b.Stats().Used)
		require.EqualValues(t, 50, holder.ReserveElastic(50, 50), "the whole share was returned")
	})
}
