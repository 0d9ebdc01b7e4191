package iggy

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// A copy of the stopped server's data directory is a backup of the gateway, too.
func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	server, ctx := iggytest.Real(t), t.Context()
	b := newBox(t, server)
	p := b.create("orders", "max.message.bytes", "5000")
	write := func(value string, offset int64) {
		got := b.append(p, value)
		require.NoError(t, got.Err)
		require.Equal(t, offset, got.BaseOffset)
		require.NoError(t, b.store.CommitOffsets(ctx, "g", []backend.Commit{{Partition: p, CommittedOffset: backend.CommittedOffset{Offset: offset + 1}}}))
	}
	write("a", 0)
	write("b", 1)
	require.NoError(t, b.store.ChangeEntries(ctx, "test", map[string][]byte{"name": []byte("value")}))
	cluster, err := b.store.ClusterID(ctx)
	require.NoError(t, err)
	whileStopped := func(work func()) {
		b.close()
		server.Stop()
		work()
		server.Start()
		b.open()
	}

	backup := t.TempDir()
	whileStopped(func() { require.NoError(t, os.CopyFS(backup, os.DirFS(server.Data()))) })
	write("after the backup", 2)
	b.create("later")
	whileStopped(func() {
		require.NoError(t, os.RemoveAll(server.Data()))
		require.NoError(t, os.CopyFS(server.Data(), os.DirFS(backup)))
	})

	topics, err := b.store.AllTopics(ctx)
	require.NoError(t, err)
	require.Len(t, topics, 1)
	require.Equal(t, p.Topic, topics[0].ID)
	require.Equal(t, "5000", topics[0].Overrides["max.message.bytes"])
	require.Equal(t, []string{"a", "b"}, b.readValues(p))
	offsets, err := b.store.FetchOffsets(ctx, "g", nil)
	require.NoError(t, err)
	require.EqualValues(t, 2, offsets[p].Offset)
	entries, err := b.store.Entries(ctx, "test")
	require.NoError(t, err)
	require.Equal(t, map[string][]byte{"name": []byte("value")}, entries)
	restored, err := b.store.ClusterID(ctx)
	require.NoError(t, err)
	require.Equal(t, cluster, restored)
	write("c", 2)
}
