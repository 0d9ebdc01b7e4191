package producers

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
)

func (f *fixture) list(producers []byte) {
	require.NoError(f, f.meta.Set(f.stored.id.Key(schema.KeyTransactions), schema.TxnCheckpoint{Producers: producers}.Encode(), kv.Buffered))
}

// This value must stay readable: the version, the ID, both epochs, no first offset, and the time.
func TestStoredFinishedProducer(t *testing.T) {
	f := newFixture(t)
	f.commit(7, 3)
	f.save()
	value, err := f.meta.Get(f.stored.id.NumberKey('z', 7))
	require.NoError(t, err)
	require.Equal(t, "01"+"0000000000000007"+"0003"+"00000000"+"ffffffffffffffff"+"0000000000000001", hex.EncodeToString(value))
}

func TestListOfAnEarlierReleaseReplacesTheKeys(t *testing.T) {
	f := newFixture(t)
	f.commit(1, 4)
	f.begin(2, f.guard(2))
	f.commit(3, 0)
	f.list(f.txns.AppendProducers(nil))
	f.set(schema.KeyFinished, 9, []byte{1})
	require.NoError(t, AdoptFinished(f.meta, schema.Process{FinishedKeys: true}))
	require.Equal(t, []int64{9}, f.storedIDs(schema.KeyFinished))

	require.NoError(t, AdoptFinished(f.meta, schema.Process{Boot: "boot"}))
	require.Equal(t, []int64{1, 3}, f.storedIDs(schema.KeyFinished))
	last, err := f.meta.LastProcess()
	require.NoError(t, err)
	require.Equal(t, schema.Process{Boot: "boot", FinishedKeys: true}, last)
}

func TestLargeConversionIsComplete(t *testing.T) {
	const partitions, producers = 20, 1000
	f := newFixture(t)
	for id := range int64(producers) {
		f.commit(id, 0)
	}
	all := f.txns.AppendProducers(nil)
	for index := range int32(partitions) {
		f.stored.id.Index = index
		f.list(all)
	}
	require.NoError(t, AdoptFinished(f.meta, schema.Process{}))
	require.Len(t, f.storedIDs(schema.KeyFinished), partitions*producers)
}

func TestConversionRejectsCorruptCheckpoints(t *testing.T) {
	f := newFixture(t)
	for key, value := range map[string][]byte{
		string(f.stored.id.Key(schema.KeyTransactions)): {1},
		string(schema.PlainKey(schema.KeyTransactions)): schema.TxnCheckpoint{}.Encode(),
	} {
		require.NoError(t, f.meta.Set([]byte(key), value, kv.Buffered))
		require.ErrorIs(t, AdoptFinished(f.meta, schema.Process{}), schema.ErrBadValue)
		require.NoError(t, f.meta.Set([]byte(key), nil, kv.Buffered))
	}
}

func TestAdoptionIsRecordedOnlyOnceAllListsAreConverted(t *testing.T) {
	f := newFixture(t)
	requireNotRecorded := func() {
		last, err := f.meta.LastProcess()
		require.NoError(t, err)
		require.False(t, last.FinishedKeys)
	}
	require.NoError(t, AdoptFinished(f.meta, schema.Process{}))
	requireNotRecorded() // a store without transactions needs no write

	f.list(nil)
	require.NoError(t, f.meta.Set(schema.Partition{Partition: backend.Partition{Index: 1}}.Key(schema.KeyTransactions), []byte{1}, kv.Buffered))
	require.ErrorIs(t, AdoptFinished(f.meta, schema.Process{}), schema.ErrBadValue)
	requireNotRecorded()
}
