package metastore

import (
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/faketest"
)

// Groups are any bytes; their keys sort as they do and none begins another's.
func TestOffsetKeys(t *testing.T) {
	t.Parallel()
	name := rapid.OneOf(rapid.StringOfN(rapid.SampledFrom([]rune{0, 1, 255, 'a'}), 0, 4, -1), rapid.Map(rapid.SliceOf(rapid.Byte()), func(b []byte) string { return string(b) }))
	rapid.Check(t, func(t *rapid.T) {
		a, b := name.Draw(t, "a"), name.Draw(t, "b")
		p := backend.Partition{Topic: uuid.New(), Index: rapid.Int32Range(0, 1<<30).Draw(t, "index")}
		group, got, ok := splitOffsetKey(offsetKey(a, p))
		require.True(t, ok)
		require.Equal(t, a, group)
		require.Equal(t, p, got)
		if a != b {
			require.Equal(t, a < b, offsetKey(a, p) < offsetKey(b, p))
			keys := []string{offsetPrefix(a), offsetPrefix(b)}
			slices.Sort(keys)
			require.NotEqual(t, keys[0], keys[1][:min(len(keys[0]), len(keys[1]))])
		}
	})
}

// Ids are never handed out twice, also when it is not known whether a block was
// reserved.
func TestProducerIDs(t *testing.T) {
	t.Parallel()
	j := faketest.NewJournal()
	store, err := Open(j, time.Second)
	require.NoError(t, err)
	ids := NewProducerIDs(store)
	seen := map[int64]bool{}
	draw := func() {
		t.Helper()
		id, err := ids.Next(t.Context())
		require.NoError(t, err)
		require.False(t, seen[id], id)
		require.GreaterOrEqual(t, id, int64(1<<62), "Kafka and earlier releases assign the lower ids")
		seen[id] = true
	}
	for range idBlock + 1 {
		draw()
	}
	ids.next = ids.end
	j.Fail(backend.ErrOutcomeUnknown)
	_, err = ids.Next(t.Context())
	require.ErrorIs(t, err, backend.ErrOutcomeUnknown)
	j.Fail(nil)
	draw()
	ids = NewProducerIDs(store)
	draw()
	require.Equal(t, 4, len(seen)-idBlock+1)
}
