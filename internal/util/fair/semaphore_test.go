package fair

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestSpareBytesAreThoseThatNobodyElseWaitsFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSemaphore(100, 0, 100)
		require.True(t, s.TryAcquire(90))
		spare := make(chan error, 1)
		go func() { spare <- s.AcquireSpare(t.Context(), s.Place(20), 20) }()
		synctest.Wait()
		require.True(t, s.TryAcquire(5), "it has priority")
		require.True(t, s.TryAcquireSpare(5), "it is smaller")

		ctx, cancel := context.WithCancel(t.Context())
		go func() { assert.Error(t, s.Acquire(ctx, 50)) }()
		synctest.Wait()
		s.Release(30)
		synctest.Wait()
		require.Empty(t, spare)
		require.False(t, s.TryAcquireSpare(1))
		cancel()
		require.NoError(t, <-spare)
	})
}

func TestReserveIsNotSpare(t *testing.T) {
	s := NewSemaphore(100, 10, 100)
	require.False(t, s.TryAcquireSpare(91))
	require.True(t, s.TryAcquireSpare(90))
	require.True(t, s.TryAcquire(10))
}

func TestSemaphoreNeitherExceedsItsSizeNorLosesBytes(t *testing.T) {
	const size = 100
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			s := NewSemaphore(size, 0, 30)
			var used atomic.Int64
			var callers sync.WaitGroup
			for range rapid.IntRange(1, 30).Draw(t, "callers") {
				n := rapid.Int64Range(1, size).Draw(t, "bytes")
				spare := rapid.Bool().Draw(t, "spare")
				timeout := time.Duration(rapid.IntRange(0, 10).Draw(t, "timeout")) * time.Second
				callers.Go(func() {
					ctx, cancel := context.WithTimeout(context.Background(), timeout)
					defer cancel()
					if spare && s.AcquireSpare(ctx, s.Place(n), n) != nil || !spare && s.Acquire(ctx, n) != nil {
						return
					}
					assert.LessOrEqual(t, used.Add(n), int64(size))
					time.Sleep(time.Second)
					used.Add(-n)
					s.Release(n)
				})
			}
			callers.Wait()
			require.True(t, s.TryAcquireSpare(size))
		})
	})
}
