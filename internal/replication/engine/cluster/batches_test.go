package cluster

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/storage/gapmarker"
)

// imported takes all of a chunk in requests of a size, checks that the batches are contiguous and have no producer, and returns them.
func imported(t *testing.T, c *Chunk, limit int) (log []byte, err error) {
	for end := c.Next; !c.Empty(); {
		added, _, err := new(Batches).Add(t.Context(), c, end, limit)
		if err != nil {
			return nil, err
		}
		for log = append(log, added...); len(added) > 0; {
			var b record.Batch
			b, added, err = record.Parse(added)
			require.NoError(t, err)
			require.True(t, b.ValidCRC() && b.ProducerID == -1 && !b.Transactional() && !b.Control())
			require.Equal(t, end, b.BaseOffset)
			end = b.LastOffset() + 1
		}
		require.Equal(t, c.Next, end)
	}
	return log, nil
}

func offsetsIn(t *testing.T, log []byte) (offsets []int64) {
	all, err := readAll(t, log)
	require.NoError(t, err)
	for _, r := range all {
		offsets = append(offsets, r.Offset)
	}
	return offsets
}

func TestOldAndStraddlingBatchesAreRebuilt(t *testing.T) {
	for from, want := range map[int64][]int64{0: {0, 1, 2, 4}, 1: {1, 2, 4}, 3: {4}, 5: nil} {
		for _, limit := range []int{1, 1 << 20} {
			c := newChunk(&kmsg.FetchResponseTopicPartition{RecordBatches: mixedLog()}, from, Committed)
			log, err := imported(t, c, limit)
			require.NoError(t, err)
			require.Equal(t, want, offsetsIn(t, log))
			require.EqualValues(t, 7, c.Next)
		}
	}
}

// A gateway as the source can send placeholders for a gap, and earlier releases several in one response.
func TestPlaceholdersAreNotCopied(t *testing.T) {
	const first, second, end = 5, 1 << 31, 1<<31 + 100
	response := gapmarker.AppendPlaceholder(nil, first, second-1)
	response = gapmarker.AppendPlaceholder(response, second, end-1)
	chunk := func() *Chunk {
		return newChunk(&kmsg.FetchResponseTopicPartition{RecordBatches: response}, first, Committed)
	}

	mirrored := chunk()
	log, err := imported(t, mirrored, 1<<20)
	require.NoError(t, err)
	require.Empty(t, offsetsIn(t, log))
	require.EqualValues(t, end, mirrored.Next)

	produced := chunk()
	require.NoError(t, produced.Each(t.Context(), func(r *Record) bool {
		t.Errorf("a record at offset %d", r.Offset)
		return true
	}))
	require.EqualValues(t, end, produced.Next)
}

func TestCommittedBatchesKeepTheirCompressedRecords(t *testing.T) {
	transactional := func(offset, producer int64) []byte {
		var b record.Builder
		b.Begin(nil, record.Start{BaseOffset: offset, Codec: record.Gzip, Transactional: true, ProducerID: producer})
		b.Add(&record.Record{Value: bytes.Repeat([]byte{byte(producer)}, 1000)})
		return b.Finish(-1)
	}
	const far = 5_000_000_000
	committed := transactional(far+1, 2)
	source := record.Marker{ProducerID: 1}.AppendBatch(append(transactional(far, 1), committed...), far+2, 0)
	source = record.Marker{ProducerID: 2, Commit: true}.AppendBatch(source, far+3, 0)
	c := newChunk(&kmsg.FetchResponseTopicPartition{
		RecordBatches: source, AbortedTransactions: []kmsg.FetchResponseTopicPartitionAbortedTransaction{{ProducerID: 1, FirstOffset: far}},
	}, 0, Committed)
	log, err := imported(t, c, 1<<20)
	require.NoError(t, err)
	require.Equal(t, []int64{far + 1}, offsetsIn(t, log))
	require.True(t, bytes.Contains(log, committed[record.HeaderSize:]))
	require.EqualValues(t, far+4, c.Next)
}

func TestCorruptBatchIsNotImported(t *testing.T) {
	log := mixedLog()
	log[len(log)-2] ^= 1
	_, err := imported(t, newChunk(&kmsg.FetchResponseTopicPartition{RecordBatches: log}, 0, Committed), 1<<20)
	require.ErrorIs(t, err, record.ErrCorrupt)
}

func TestCutStopsAtAnOffsetThatWasCompactedAway(t *testing.T) {
	var log []byte
	for _, offset := range []int64{0, 1, 5} {
		var b record.Builder
		b.Begin(log, record.Start{BaseOffset: offset})
		b.Add(&record.Record{})
		log = b.Finish(-1)
	}
	c := newChunk(&kmsg.FetchResponseTopicPartition{RecordBatches: log, LastStableOffset: 6}, 0, Committed)
	c.Cut(3)
	added, err := imported(t, c, 1<<20)
	require.NoError(t, err)
	require.Equal(t, []int64{0, 1}, offsetsIn(t, added))

	c = newChunk(&kmsg.FetchResponseTopicPartition{RecordBatches: log[len(added):], LastStableOffset: 6}, 2, Committed)
	c.Cut(3)
	require.True(t, c.Empty() && c.CrossedGap)
	require.EqualValues(t, 3, c.Next)
}
