package host

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
)

// A removal replaces the pending save of an empty group. If it fails too, that save is still owed.
func TestEmptyGroupIsSavedAfterAFailedRemoval(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var unreachable atomic.Bool
		var saved atomic.Pointer[[]byte]
		c := kept(t, quick(), func(_ context.Context, _ string, state []byte) error {
			if unreachable.Load() {
				return errors.New("unreachable")
			}
			saved.Store(&state)
			return nil
		})
		member := stable(t, c, "g")
		unreachable.Store(true)
		leave(t, c, "g", member.MemberID)
		require.Equal(t, coordinator.CoordinatorNotAvailable, c.Remove(t.Context(), "g"))
		unreachable.Store(false)
		time.Sleep(saveRetries.Max)

		restarted := New(quick(), WithPersistence(nowhere))
		defer restarted.Close(t.Context())
		require.NoError(t, restarted.Restore("g", *saved.Load()))
		require.Zero(t, restarted.Count().Members)
	})
}
