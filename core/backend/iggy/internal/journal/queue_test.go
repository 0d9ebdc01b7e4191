package journal

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	logs "go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
)

func commitOf(size int) *commit { return &commit{size: size, done: make(chan struct{})} }

func TestQueueLimitsItsBytes(t *testing.T) {
	t.Parallel()
	q := newCommitQueue(testStream, zap.NewNop())
	first := commitOf(maxWaiting - 1)
	require.NoError(t, q.enqueue(first))
	require.NoError(t, q.enqueue(commitOf(1)))
	require.ErrorIs(t, q.enqueue(commitOf(1)), errQueueFull)
	require.ErrorIs(t, q.abandon(first, context.Canceled), backend.ErrUnavailable)
	require.NoError(t, q.enqueue(commitOf(1)))
	taken := q.take()
	require.Len(t, taken, 2)
	require.ErrorIs(t, q.abandon(taken[0], context.Canceled), backend.ErrOutcomeUnknown)
}

func TestQueueStallsWithoutProgress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q, waiting := newCommitQueue(testStream, zap.NewNop()), commitOf(1)
		require.NoError(t, q.enqueue(waiting))
		for range 3 {
			q.watch(time.Second)
			time.Sleep(time.Second - 1)
		}
		require.False(t, q.empty())
		<-waiting.done
		require.ErrorIs(t, waiting.err, errStalled)
		require.ErrorIs(t, q.enqueue(commitOf(1)), errStalled)
		q.noteRefusal(errors.New("unauthorized"))
		require.EqualError(t, q.enqueue(commitOf(1)), errStalled.Error()+": unauthorized")
		q.unwatch()
		require.NoError(t, q.enqueue(commitOf(1)))
		require.Equal(t, errStalled, q.stallError(), "the next stall has a cause of its own")
	})
}

func TestLostLeaseIsNotReportedAsLostData(t *testing.T) {
	t.Parallel()
	for cause, want := range map[error]string{
		errExpired: "lost its lease", fencedBy(Lease{}): "lost its lease", &OwnedError{}: "lost its lease",
		errGone: "lost its journal", errMisread: "lost its journal",
	} {
		core, logged := logs.New(zapcore.InfoLevel)
		q := newCommitQueue(testStream, zap.New(core))
		q.lose(cause)
		require.ErrorContains(t, q.err(), want)
		require.Equal(t, 1, logged.FilterMessageSnippet(want).Len(), cause)
	}
}
