package kv

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

func TestDumpKeepsItsMomentAndReportsTheSpaceForThat(t *testing.T) {
	m, err := Open("/meta", volume.NewMemoryFS(), WriteUnsynced, zap.NewNop(), nil)
	require.NoError(t, err)
	defer m.Abandon()
	require.NoError(t, m.Set([]byte("key"), []byte("old"), Buffered))
	require.NoError(t, m.Flush())
	dump, err := m.Dump()
	require.NoError(t, err)
	require.Zero(t, dump.HeldBytes())

	require.NoError(t, m.Set([]byte("key"), []byte("new"), Buffered))
	require.NoError(t, m.db.Compact(t.Context(), []byte("a"), []byte("z"), false))
	require.Positive(t, dump.HeldBytes())
	var values []string
	require.NoError(t, dump.Each(func(_, value []byte) error {
		values = append(values, string(value))
		return nil
	}))
	require.Equal(t, []string{"old"}, values)
	dump.Close()
	require.Zero(t, dump.HeldBytes())
}
