package partition

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// segmentServer deletes segments by calling a function.
type segmentServer struct {
	driver.Driver
	driver.Segments
	remove func(context.Context) error
}

func (s segmentServer) Capabilities() driver.Capabilities { return driver.Capabilities{Segments: s} }

func (s segmentServer) DeleteSegments(ctx context.Context, _ driver.Topic, _, _ uint32) error {
	return s.remove(ctx)
}

func TestReleaseWaitsForADeletionOfSegments(t *testing.T) {
	held := &tenure{lease: fence.Unfenced{}, tasks: tasks.New()}
	calls := 0
	inFlight := func(ctx context.Context) error {
		calls++
		require.NoError(t, ctx.Err(), "a canceled request may still be executed")
		require.False(t, held.busy.TryLock(), "await would return")
		return nil
	}
	segments := fence.GuardTenure(segmentServer{remove: func(ctx context.Context) error {
		held.refuse(backend.ErrNotLeader)
		held.end()
		return &driver.Unanswered{Cause: inFlight(ctx), Settle: inFlight}
	}}, held).Capabilities().Segments
	require.ErrorIs(t, segments.DeleteSegments(t.Context(), driver.Topic{}, 0, 1), backend.ErrOutcomeUnknown)
	require.Equal(t, 2, calls, "an unanswered request is in flight until it has settled")
	held.await()
	require.ErrorContains(t, segments.DeleteSegments(t.Context(), driver.Topic{}, 0, 1), backend.ErrNotLeader.Error())
	require.Equal(t, 2, calls)
}
