package vsr

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// checkAtOnce makes a check each millisecond, and returns the number of their requests, which take a second each.
func checkAtOnce(t *testing.T, checks int, succeed bool) int32 {
	var (
		shared   emptyChecks
		running  sync.WaitGroup
		requests atomic.Int32
		cachedAt atomic.Int64 // when the request for the cached statistics began
	)
	for range checks {
		time.Sleep(time.Millisecond)
		running.Go(func() {
			needed := time.Now()
			mustAsk, done := shared.await(t.Context(), topic, func() bool { return cachedAt.Load() >= needed.UnixNano() })
			assert.LessOrEqual(t, time.Since(needed), 2*time.Second, "it waits for two requests at most")
			if !mustAsk {
				return
			}
			defer done()
			requests.Add(1)
			began := time.Now()
			time.Sleep(time.Second)
			if succeed {
				cachedAt.Store(began.UnixNano())
			}
		})
	}
	running.Wait()
	require.Empty(t, shared.inFlight)
	return requests.Load()
}

func TestEmptyChecksShareRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { require.EqualValues(t, 2, checkAtOnce(t, 100, true)) })
}

func TestEmptyChecksAskForThemselvesAfterFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { require.EqualValues(t, 100, checkAtOnce(t, 100, false)) })
}
