package timesearch

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestStalledPartitionsLeaveMemoryForOthers(t *testing.T) {
	const batch = 1 << 20
	withoutWaiting, cancel := context.WithCancel(t.Context())
	cancel()
	m := NewMemory()
	held := 0
	for index := range int32(200) {
		before := held
		for range 100 {
			if _, err := m.Of(backend.Partition{Index: index}).ReserveRead(withoutWaiting, batch); err == nil {
				held += batch
			}
		}
		if index < 40 {
			require.Greater(t, held, before, "a lookup begins while %d other partitions stall", index)
		}
	}
	require.Equal(t, ReadBytes+batch, held)
}
