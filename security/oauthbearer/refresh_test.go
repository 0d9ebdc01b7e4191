package oauthbearer

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// rotating returns keys that hold the key "old", and whose next refresh blocks until
// finish is called and then returns the key "new".
func rotating(t *testing.T) (k *Keys, s *scripted, finish func()) {
	s = script(answer{set: setOf(t, "old")})
	k = keysOf(t, s)
	require.NoError(t, k.Start(t.Context()))
	t.Cleanup(k.Stop)
	slow := answer{set: setOf(t, "new"), wait: make(chan struct{})}
	s.now.Store(&slow)
	time.Sleep(minReloadInterval)
	return k, s, func() { close(slow.wait) }
}

// readKey starts n concurrent reads of a key, and returns once each has ended or blocks.
func readKey(ctx context.Context, k *Keys, id string, n int) <-chan error {
	results := make(chan error, n)
	for range n {
		go func() {
			_, err := k.KeyRead(ctx, id)
			results <- err
		}()
	}
	synctest.Wait()
	return results
}

func TestConcurrentLoginsShareOneRefresh(t *testing.T) {
	t.Parallel()
	for name, idle := range map[string]time.Duration{"started by a login": 0, "periodic": time.Hour - minReloadInterval} {
		synctest.Test(t, func(t *testing.T) {
			k, s, finish := rotating(t)
			time.Sleep(idle)
			synctest.Wait()
			rotated, unknown := readKey(t.Context(), k, "new", 10), readKey(t.Context(), k, "unknown", 1)
			require.Empty(t, rotated, name)
			require.NoError(t, <-readKey(t.Context(), k, "old", 1), "a loaded key does not wait")
			finish()
			for range 10 {
				require.NoError(t, <-rotated, name)
			}
			require.ErrorIs(t, <-unknown, errKey, name)
			require.EqualValues(t, 2, s.reads.Load(), name)
		})
	}
}

func TestDisconnectEndsTheWaitButNotTheRefresh(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k, _, finish := rotating(t)
		ctx, disconnect := context.WithCancel(t.Context())
		first := readKey(ctx, k, "new", 1)
		leaves, stays := readKey(ctx, k, "new", 1), readKey(t.Context(), k, "new", 1)
		disconnect()
		require.ErrorIs(t, <-leaves, errKey)
		finish()
		require.NoError(t, <-first)
		require.NoError(t, <-stays)
	})
}

func TestWaitersDoNotRepeatARefreshThatTimedOut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k, s, _ := rotating(t)
		results := readKey(t.Context(), k, "new", 10)
		for range 10 {
			require.ErrorIs(t, <-results, errKey)
		}
		require.True(t, k.mayBeStale())
		require.EqualValues(t, 2, s.reads.Load())
	})
}

func TestLoginsDoNotWaitForAFailingIssuer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := script(answer{err: errors.New("unreachable")})
		k := keysOf(t, s)
		require.NoError(t, k.Start(t.Context()))
		defer k.Stop()
		s.now.Store(&answer{wait: make(chan struct{})})
		time.Sleep(minReloadInterval + time.Second) // the retry hangs
		require.Len(t, readKey(t.Context(), k, "new", 10), 10)
		require.True(t, k.mayBeStale())
	})
}
