package embedded_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/util/memdisk"
)

func TestFullMemoryIsAFullDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.ErrorLevel)
		b := &box{TB: t, store: embeddedtest.Open(t, func(_ *embedded.Config, o *embedded.Options) {
			*o = embedded.Options{FS: memdisk.New(36 << 20), Volatile: true, Log: zap.New(core)}
		})}
		kept := newTopic(b, "kept")
		batch := recordtest.Values(strings.Repeat("x", 100_000))
		for name, free := range map[string]func(backend.Partition) error{
			"deleted": func(p backend.Partition) error { return b.store.DeleteTopic(t.Context(), p.Topic) },
			"trimmed": func(p backend.Partition) error { return errorOf(b.store.DeleteRecords(t.Context(), p, b.end(p))) },
		} {
			p := newTopic(b, name)
			for appendOne(b.store, p, batch).Err == nil {
			}
			require.InDelta(t, 40, b.end(p), 3, "4 MiB are above the reserve")
			require.ErrorIs(t, appendOne(b.store, kept, batch).Err, backend.ErrStorage)
			require.NoError(t, commitAt(b, kept, 1))
			require.NoError(t, b.store.Healthy(t.Context()))
			outages := b.store.Outages()
			require.Len(t, outages, 1)
			require.Equal(t, problem.DiskFull, outages[0].Kind)
			require.Contains(t, outages[0].Message, "half of the memory")

			require.NoError(t, free(p))
			synctest.Wait()
			require.NoError(t, appendOne(b.store, kept, batch).Err)
			require.Empty(t, b.store.Outages())
		}
		require.Equal(t, 2, logs.FilterMessageSnippet("half of the memory").Len())
		dir, err := b.store.LogDir(t.Context())
		require.NoError(t, err)
		require.Equal(t, "memory", dir.Path)
		require.EqualValues(t, 36<<20, dir.Total)
	})
}
