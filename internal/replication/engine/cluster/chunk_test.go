package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/record"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// mixedLog has a message of each old format at offsets 0 and 1, and a batch with 2 and 4 that ends at 6.
func mixedLog() (log []byte) {
	for _, message := range [][]byte{
		(&kmsg.MessageV0{Offset: 0, Value: []byte("v0")}).AppendTo(nil),
		(&kmsg.MessageV1{Offset: 1, Magic: 1, Timestamp: 11, Value: []byte("v1")}).AppendTo(nil),
	} {
		log = append(log, sealed(message)...)
	}
	var b record.Builder
	b.Begin(log, record.Start{BaseOffset: 2, BaseTimestamp: 20})
	b.Add(&record.Record{Value: []byte("a")})
	b.Add(&record.Record{OffsetDelta: 2, TimestampDelta: -5, Value: []byte("b")})
	return b.Finish(4)
}

func TestChunkGoesOnWithTheDeclinedRecord(t *testing.T) {
	type seen struct {
		offset, timestamp int64
		value             string
	}
	var all []seen
	log := mixedLog()
	c := newChunk(&kmsg.FetchResponseTopicPartition{RecordBatches: append(log, log[:20]...)}, 0, Committed)
	for !c.Empty() {
		before := len(all)
		require.NoError(t, c.Each(t.Context(), func(r *Record) bool {
			if len(all) > before {
				return false
			}
			all = append(all, seen{r.Offset, r.Timestamp, string(r.Value)})
			return true
		}))
	}
	require.Equal(t, []seen{{0, -1, "v0"}, {1, 11, "v1"}, {2, 20, "a"}, {4, 15, "b"}}, all)
	require.EqualValues(t, 7, c.Next)
}

func TestChunkRefusesACorruptBatch(t *testing.T) {
	log := mixedLog()
	log[len(log)-2] ^= 1
	c := newChunk(&kmsg.FetchResponseTopicPartition{RecordBatches: log}, 0, Committed)
	require.ErrorIs(t, c.Each(t.Context(), func(*Record) bool { return true }), record.ErrCorrupt)
	require.EqualValues(t, 2, c.Next)
}

func FuzzChunk(f *testing.F) {
	f.Add(mixedLog())
	f.Add(oldLZ4(f, func([]byte) {}))
	f.Fuzz(func(t *testing.T, log []byte) {
		last := int64(-1)
		_ = newChunk(&kmsg.FetchResponseTopicPartition{RecordBatches: log}, 0, Committed).Each(t.Context(), func(r *Record) bool {
			require.Greater(t, r.Offset, last)
			last = r.Offset
			return true
		})
	})
}

func TestCurrentBrokerDropsOldTombstonesOnlyInOldFormats(t *testing.T) {
	require.True(t, dropsOldTombstones(13, mixedLog()))
	require.False(t, dropsOldTombstones(13, record.AppendEmpty(nil, record.Batch{})))
	require.False(t, dropsOldTombstones(13, nil))
}
