package workmem

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"golang.org/x/sync/semaphore"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A deadlock would fail the bubble.
func TestGrowingTasksFinishWithinTheBound(t *testing.T) {
	const size, steps, largestStep = 1000, 6, 300
	for seed := range uint64(40) {
		synctest.Test(t, func(t *testing.T) {
			parentSize := int64(seed%4) * size / 2
			parent := semaphore.NewWeighted(parentSize)
			p := New[int](Options{Size: size, FreeRatio: 2, Parent: parent})
			var total atomic.Int64
			var tasks sync.WaitGroup
			for task := range uint64(50) {
				tasks.Go(func() {
					random := rand.New(rand.NewPCG(seed, task)) // #nosec G404 -- a seeded test
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					if task%5 == 0 {
						defer time.AfterFunc(time.Duration(random.IntN(200)), cancel).Stop()
					}
					c := p.Claim()
					shrink := func(n int64) {
						total.Add(-n)
						assert.Equal(t, n, c.Shrink(n))
					}
					for range steps {
						n := 1 + random.Int64N(largestStep)
						if _, err := c.Grow(ctx, random.IntN(3), n); err != nil {
							break
						}
						assert.LessOrEqual(t, total.Add(n), min(size, parentSize)+steps*largestStep)
						time.Sleep(time.Duration(random.IntN(10)))
						shrink(random.Int64N(2) * random.Int64N(c.Held()+1))
					}
					shrink(c.Held())
				})
			}
			tasks.Wait()
			require.Zero(t, p.used)
			require.Empty(t, p.usedBy)
			require.Empty(t, p.waiting)
			require.Nil(t, p.overdrawn)
			require.True(t, parent.TryAcquire(parentSize))
		})
	}
}

func TestStalledKeyLeavesMemoryForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New[string](Options{Size: 300, FreeRatio: 2})
		var begun atomic.Int64
		for range 500 {
			go func() {
				if _, err := p.Take(t.Context(), "stalled", 1); err == nil {
					begun.Add(1)
				}
			}()
		}
		synctest.Wait()
		require.EqualValues(t, 100, begun.Load(), "bytes are limited, and not tasks")
		require.True(t, p.Contended())

		require.True(t, p.Claim().TryGrow("other", 200))
		huge, err := p.Take(t.Context(), "huge", 1000)
		require.NoError(t, err)
		require.EqualValues(t, 1000, huge.Held())
	})
}

func TestKeysTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New[byte](Options{Size: 1, FreeRatio: 1})
		served := make(chan string, 5)
		for _, name := range []string{"a1", "a2", "a3", "b1", "b2"} {
			go func() {
				c, err := p.Take(t.Context(), name[0], 10)
				assert.NoError(t, err)
				time.Sleep(time.Second)
				served <- name
				c.Release()
			}()
			synctest.Wait()
		}
		for _, want := range []string{"a1", "a2", "b1", "a3", "b2"} {
			require.Equal(t, want, <-served)
		}
	})
}
