package journal

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

// A health check must not pass in the moment between a failed write and the next one.
func TestStallIsReportedUntilAWriteIsStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newCommitQueue("internal", zap.NewNop())
		q.watch(time.Second)
		require.NoError(t, q.stall())
		time.Sleep(2 * time.Second)
		q.unwatch() // the write has failed
		require.ErrorIs(t, q.stall(), errStalled)
		q.noteStored()
		require.NoError(t, q.stall())
	})
}
