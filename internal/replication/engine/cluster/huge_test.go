package cluster

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func TestHugeRecordsAreDecodedOneAtATime(t *testing.T) {
	log := recordtest.Values("a", string(make([]byte, hugeBytes)), "bc").Compressed(record.Gzip).Bytes()
	synctest.Test(t, func(t *testing.T) {
		limit := NewHugeRecords()
		var small, huge atomic.Int64
		var readers sync.WaitGroup
		for range 3 {
			readers.Go(func() {
				c := newChunk(&kmsg.FetchResponseTopicPartition{RecordBatches: log}, 0, Committed)
				c.huge = limit
				var sizes []int
				assert.NoError(t, c.Each(t.Context(), func(r *Record) bool {
					sizes = append(sizes, r.Size())
					if r.Size() < hugeBytes {
						small.Add(1)
					} else {
						huge.Add(1)
						time.Sleep(time.Second)
					}
					return true
				}))
				assert.Equal(t, []int{1, hugeBytes, 2}, sizes)
			})
		}
		synctest.Wait()
		assert.EqualValues(t, 3, small.Load())
		assert.EqualValues(t, 1, huge.Load())
		readers.Wait()
	})
}

func TestHugeRecordTakesOneBuffer(t *testing.T) {
	const size = 64 << 20
	b := recordtest.New(recordtest.Record{Value: make([]byte, size)}).Compressed(record.Zstd).Batch(t)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	require.NoError(t, NewHugeRecords().read(t.Context(), b, func(r *record.Record) error {
		require.Len(t, r.Value, size)
		return nil
	}))
	runtime.ReadMemStats(&after)
	// Growing to 8 MiB and two decoders take less than twice this record's size. Growing all the way takes five times.
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(3*size+2*b.DecoderMemory())) // #nosec G115 -- a size
}
