package embedded_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

func TestStateOfAReplicaIsStoredOnAFullDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := boxOn(t, newSmallDisk(40<<20))
		records := newTopic(b, "t")
		state := newTopic(b, mirror.DefaultStateTopic)
		named := newTopic(b, "named")
		newTopic(b, "mirror", "mirror.source", "cluster/topic")
		batch := recordtest.Values(strings.Repeat("x", 500_000))
		for appendOne(b.store, records, batch).Err == nil {
		}
		require.ErrorIs(t, appendOne(b.store, named, batch).Err, backend.ErrStorage)
		b.store.KeepSpaceFor("named")
		require.NoError(t, appendOne(b.store, named, batch).Err)

		for range 100 { // more than the disk has, so trimming must free space
			appended := appendOne(b.store, state, batch)
			require.NoError(t, appended.Err)
			_, err := b.store.DeleteRecords(t.Context(), state, appended.BaseOffset)
			require.NoError(t, err)
			synctest.Wait()
		}
		for appendOne(b.store, state, batch).Err == nil {
		}
		require.NoError(t, commitAt(b, records, 1), "the state leaves space for other metadata")
	})
}

func TestOnlyAReplicaHasSpaceForItsState(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := boxOn(t, newSmallDisk(40<<20))
		records, state := newTopic(b, "t"), newTopic(b, mirror.DefaultStateTopic)
		batch := recordtest.Values(strings.Repeat("x", 500_000))
		for appendOne(b.store, records, batch).Err == nil {
		}
		require.ErrorIs(t, appendOne(b.store, state, batch).Err, backend.ErrStorage)
	})
}
