package store_test

import (
	"context"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/internal/schemas/registry/catalog"
	"github.com/iggykafka/gateway/internal/schemas/registry/store"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// restoredTopic is a fakeTopic whose restore ID is in a real backend.
type restoredTopic struct {
	*fakeTopic
	stored store.Topic
}

func restore(t *testing.T, topic fakeTopic, id string) restoredTopic {
	b := embeddedtest.Open(t)
	require.NoError(t, b.ChangeEntries(t.Context(), "restore", map[string][]byte{"id": []byte(id)}))
	return restoredTopic{&topic, store.Topic{Backend: b}}
}

func (r restoredTopic) RestoreID(ctx context.Context) ([]byte, error) { return r.stored.RestoreID(ctx) }

func (r restoredTopic) gateway() *store.Store { return store.New(r, r, zap.NewNop()) }

// Every later release must read this restore ID, and recognize the mark that was written with it.
func TestRestoreIDVersion1(t *testing.T) {
	const id, mark = "MZXW6YTBOI2DGNBVGY3TQOJQGE", `{"highestId":7,"topicId":"5c2e0862-ebed-5041-8605-61cbd1f32c91"}`
	topic := fakeTopic{id: uuid.UUID{1}, records: []catalog.Record{{Key: []byte(`{"magic":0,"keytype":"NOOP"}`), Value: []byte(mark)}}}
	require.Equal(t, 8, register(t, restore(t, topic, id).gateway(), 1))

	_, err := tryRegister(t.Context(), restore(t, topic, "v2:"+id).gateway(), "s", catalog.Registration{Schema: numbered(1)})
	require.ErrorIs(t, err, format.ErrNewer)
}

func TestEachRestoreSkipsOtherIDs(t *testing.T) {
	for name, saved := range map[string]catalog.Record{
		"a gateway's topic":  catalog.New().Mark(uuid.UUID{1}),
		"another registry's": {Key: []byte(`{"keytype":"NOOP","magic":0}`)},
	} {
		var ids []int
		for _, restoreID := range []string{"first", "second"} {
			topic := restore(t, fakeTopic{id: uuid.UUID{1}, records: []catalog.Record{saved}}, restoreID)
			require.NoError(t, topic.gateway().Claim(t.Context()))
			skipped := current(t, topic.gateway()).HighestID()
			require.GreaterOrEqual(t, skipped, catalog.MinReplicaMargin, name)
			require.Equal(t, skipped+1, register(t, topic.gateway(), 1), "it skips once")
			ids = append(ids, skipped)
		}
		require.NotEqual(t, ids[0], ids[1], name)
	}
}

func TestRestoreWithoutTheTopicSkipsIDs(t *testing.T) {
	s := restore(t, fakeTopic{}, "any").gateway()
	first := register(t, s, 1)
	require.Greater(t, first, catalog.MinReplicaMargin)
	require.Equal(t, first+1, register(t, s, 2))
}
