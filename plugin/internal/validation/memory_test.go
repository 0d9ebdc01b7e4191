package validation

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/handler"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A holdFunc starts checks that last until the test ends, and returns the bytes of those that are running.
type holdFunc func(peer *handler.Peer, topic string, checks, cost int) int

// withMemory runs a test as on a machine with any number of CPUs. Every check must get its turn afterwards.
func withMemory(t *testing.T, test func(*testing.T, *Memory, holdFunc)) {
	synctest.Test(t, func(t *testing.T) {
		m, release := NewMemory(), make(chan struct{})
		m.minCost = 0
		test(t, m, func(peer *handler.Peer, topic string, checks, cost int) int {
			var running atomic.Int32
			for range checks {
				go func() {
					assert.NoError(t, m.Check(t.Context(), peer, topic, cost, func() error {
						running.Add(1)
						<-release
						return nil
					}))
				}()
			}
			synctest.Wait()
			return int(running.Load()) * cost
		})
		close(release)
		synctest.Wait()
		require.True(t, m.topics.Claim().TryGrow("", totalBytes))
		require.Zero(t, m.small.Load())
		require.True(t, m.total.TryAcquire(totalBytes) && m.slow.TryAcquire(slowBytes))
	})
}

func TestChecksAreBoundedByTheirCost(t *testing.T) {
	withMemory(t, func(t *testing.T, m *Memory, hold holdFunc) {
		for topic, want := range []int{96, 48, 24, 12, 6, 4, 2, 0} { // MiB, which add up to the total
			require.Equal(t, want<<20, hold(nil, fmt.Sprint(topic), 200, 2<<20))
		}
		require.Equal(t, 32<<20, hold(nil, "0", 200, 1<<20), "small checks have memory of their own")

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, m.Check(ctx, nil, "late", 2<<20, nil), context.DeadlineExceeded)
	})
}

func TestTheLargestChecksRunAlone(t *testing.T) {
	withMemory(t, func(t *testing.T, _ *Memory, hold holdFunc) {
		require.Equal(t, 2*totalBytes, hold(nil, "a", 3, 2*totalBytes))
	})
}

func TestSlowProducersLeaveMemoryToOthers(t *testing.T) {
	withMemory(t, func(t *testing.T, m *Memory, hold holdFunc) {
		held := 0
		for range 10 {
			peer := new(handler.Peer)
			require.NoError(t, m.Check(t.Context(), peer, "a", 16<<20, func() error {
				time.Sleep(2 * slowCheck)
				return nil
			}))
			held += hold(peer, "a", 1, 16<<20)
		}
		require.Equal(t, slowBytes, held)
		require.Equal(t, topicBytes-slowBytes, hold(new(handler.Peer), "a", 10, 16<<20))
	})
}
