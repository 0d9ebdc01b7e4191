package state

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

type readersFixture struct {
	*testing.T
	*Offsets
}

func newReadersFixture(t *testing.T) readersFixture {
	t.Parallel()
	meta, err := kv.Open("meta", volume.NewMemoryFS(), kv.Volatile, zap.NewNop(), nil)
	require.NoError(t, err)
	t.Cleanup(meta.Abandon)
	return readersFixture{t, &Offsets{meta: meta}}
}

func (f readersFixture) commit(group string, topics ...byte) {
	for i, topic := range topics {
		p := backend.Partition{Topic: uuid.UUID{topic}, Index: int32(i)}
		require.NoError(f, f.meta.Set(schema.OffsetKey(group, p), []byte{1}, kv.Buffered))
		f.byTopic.Committed(group, []backend.Commit{{Partition: p}})
	}
}

// deleteTopic returns the groups that still have offsets.
func (f readersFixture) deleteTopic(topic byte) []string {
	b := f.meta.Batch()
	require.NoError(f, f.DeleteTopic(b, uuid.UUID{topic}))
	require.NoError(f, b.Commit(kv.Buffered))
	groups, err := OffsetGroups(f.meta)
	require.NoError(f, err)
	return groups
}

func TestDeletionFindsCommitsFromBeforeAndAfterTheIndex(t *testing.T) {
	f := newReadersFixture(t)
	f.commit("a", 1, 1)
	f.commit("b", 1, 2)
	f.commit("c", 1, 3)
	require.NoError(t, f.IndexTopics())
	f.commit("a", 1)
	f.commit("d", 1)
	require.Equal(t, []string{"b", "c"}, f.deleteTopic(1))
	require.Equal(t, []string{"c"}, f.deleteTopic(2))
	for topic, want := range map[byte][]string{1: nil, 2: nil, 3: {"c"}} {
		groups, err := f.GroupsOfTopic(uuid.UUID{topic})
		require.NoError(t, err)
		require.Equal(t, want, groups)
	}
}

func TestOnlyTheFirstDeletionReadsAllOffsets(t *testing.T) {
	f := newReadersFixture(t)
	require.NoError(t, f.IndexTopics())
	require.NoError(t, f.meta.Set(schema.PlainKey(schema.KeyOffset), []byte{1}, kv.Buffered))
	require.NoError(t, f.DeleteTopic(f.meta.Batch(), uuid.UUID{1}))
}

func TestIncompleteIndexIsNotUsed(t *testing.T) {
	f := newReadersFixture(t)
	f.commit("a", 1)
	malformed := schema.PlainKey(schema.KeyOffset)
	require.NoError(t, f.meta.Set(malformed, []byte{1}, kv.Buffered))
	require.ErrorIs(t, f.IndexTopics(), backend.ErrStorage)
	require.ErrorIs(t, f.DeleteTopic(f.meta.Batch(), uuid.UUID{1}), backend.ErrStorage)
	require.NoError(t, f.meta.Set(malformed, nil, kv.Buffered))
	require.Empty(t, f.deleteTopic(1))
}
