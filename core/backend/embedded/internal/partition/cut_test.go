package partition

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCutStopsAllLogsTogetherAndWaitsForNoSync(t *testing.T) {
	logs := []*Log{{}, {}, {}}
	logs[1].w.Lock() // as during a sync
	defer logs[1].w.Unlock()
	stopped := 0
	files, _, err := Cut(logs, func() {
		for _, p := range logs {
			require.False(t, p.mu.TryLock())
			stopped++
		}
	})
	require.NoError(t, err)
	require.Empty(t, files)
	require.Equal(t, len(logs), stopped)
}
