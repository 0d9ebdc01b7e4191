package guard

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/requests/filtermem"
	"github.com/iggykafka/gateway/internal/requests/grace"
)

// Each request needs memory in steps, and then more for its handler. With the larger frames, the budget is full from the start.
func TestFiltersTakeTurns(t *testing.T) {
	t.Parallel()
	const size, requests, steps, step = 10_000, 100, 5, 200
	for _, frame := range []int64{0, size / requests} {
		synctest.Test(t, func(t *testing.T) {
			b := NewBudget(size, 0, 0)
			var all sync.WaitGroup
			for i := range requests {
				l := b.Lease()
				require.NoError(t, l.Reserve(t.Context(), frame))
				all.Go(func() {
					defer l.Release()
					for range steps - 1 {
						time.Sleep(time.Millisecond)
						assert.NoError(t, l.ForFilters().Reserve(t.Context(), "abcd"[i%4:], step))
					}
					assert.NoError(t, l.Reserve(t.Context(), step))
					time.Sleep(time.Millisecond)
				})
			}
			for range 2 * requests * steps {
				time.Sleep(time.Millisecond)
				synctest.Wait()
				require.LessOrEqual(t, b.Stats().Used, max(size/2, requests*frame)+steps*step)
			}
			all.Wait()
			require.Zero(t, b.Stats().Refused)
			require.Zero(t, b.Stats().Used)
		})
	}
}

func TestExhaustedFilterShare(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(1000, 0, 0)
		holder, plain, small, waiter := b.Lease(), b.Lease(), b.LeaseAbove(10), b.Lease()
		require.NoError(t, holder.ForFilters().Reserve(t.Context(), "t", 500))
		require.NoError(t, holder.ForFilters().Reserve(t.Context(), "t", 500), "one request may exceed the share")
		require.ErrorIs(t, holder.ForFilters().Reserve(t.Context(), "t", 1), filtermem.ErrNeverFits)
		require.NoError(t, plain.Reserve(t.Context(), 500))
		for range 2 {
			require.NoError(t, small.ForFilters().Reserve(t.Context(), "t", 10))
			small.Return(10)
		}
		require.Zero(t, b.Stats().Waits)

		require.ErrorIs(t, waiter.ForFilters().Reserve(t.Context(), "t", 1), ErrBudget)
		time.AfterFunc(2*filterWait, holder.Release)
		require.NoError(t, waiter.ForFilters().Reserve(grace.With(t.Context(), time.Hour, nil), "t", 1), "acks=0 waits longer")
		require.EqualValues(t, 2, b.Stats().Waits)
	})
}

func TestUnreadResponseLeavesTheFilterShare(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(1000, 0, 0)
		slow, next, plain := b.Lease(), b.Lease(), b.Lease()
		require.NoError(t, slow.ForFilters().Reserve(t.Context(), "t", 600))
		require.True(t, slow.Sending(100))
		require.EqualValues(t, 100, b.Stats().Used)
		require.NoError(t, next.ForFilters().Reserve(t.Context(), "t", 600))

		// If the main budget has no room for a response, that has to give way to waiting filters.
		require.NoError(t, plain.Reserve(t.Context(), 900))
		require.False(t, next.Sending(100))
		require.False(t, next.Contended())
		go func() { assert.NoError(t, plain.ForFilters().Reserve(t.Context(), "t", 1)) }()
		synctest.Wait()
		require.True(t, next.Contended())
		next.Release()
	})
}
