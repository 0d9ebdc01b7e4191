package tasks

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestStopCancelsTheTasksAndWaitsForThem(t *testing.T) {
	g := New()
	ended := false
	g.Go(func() {
		<-g.Context().Done()
		ended = true
	})
	require.NoError(t, g.Context().Err())
	g.Stop()
	require.True(t, ended)
}

// The compactor waits like this for the sync that precedes a roll.
func TestTaskCanAwaitAnotherDuringStop(t *testing.T) {
	g := New()
	ended := false
	g.Go(func() {
		<-g.Context().Done()
		synced := make(chan struct{})
		g.Go(func() { close(synced) })
		<-synced
		ended = true
	})
	g.Stop()
	require.True(t, ended)
}
