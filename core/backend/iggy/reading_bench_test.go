package iggy

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

const (
	benchPartitions = 4
	benchMessages   = 20_000 // a partition
	benchBatch      = 1000
)

// batch of 1,000 records of 1 KiB.
func benchRecords(b *testing.B) record.Batch {
	values := make([]string, benchBatch)
	for i := range values {
		values[i] = fmt.Sprintf("%01024d", i)
	}
	return recordtest.Values(values...).Batch(b)
}

// each runs f for every partition at once, b.N times in all.
func each(b *testing.B, f func(partition uint32) (messages int)) {
	b.SetBytes(benchPartitions * benchMessages * 1024)
	b.ReportAllocs()
	total := 0
	var mu sync.Mutex
	for b.Loop() {
		var work sync.WaitGroup
		for p := range uint32(benchPartitions) {
			work.Go(func() {
				n := f(p)
				mu.Lock()
				total += n
				mu.Unlock()
			})
		}
		work.Wait()
	}
	require.GreaterOrEqual(b, total, benchPartitions*benchMessages)
	b.ReportMetric(float64(total)/b.Elapsed().Seconds(), "messages/s")
}

// Consuming four partitions, 1 KiB a record, about 1,000 records a request:
// from the server, and from the store's cache.
func BenchmarkConsume(b *testing.B) {
	server := iggytest.Real(b, iggytest.NoFsync())
	box := newBox(b, server)
	topic, err := box.store.CreateTopic(context.Background(), backend.NewTopic{Name: "t", Partitions: benchPartitions})
	require.NoError(b, err)
	at := driver.Topic{Stream: "kafka", Name: "t"}
	batch := benchRecords(b)
	ms := toMessages(b, batch)
	for p := range uint32(benchPartitions) {
		for range benchMessages / benchBatch {
			require.NoError(b, box.send(context.Background(), at, p, ms))
		}
	}
	read := func(b *testing.B) {
		bufs := make([][]byte, benchPartitions)
		each(b, func(p uint32) (n int) {
			id := backend.Partition{Topic: topic.ID, Index: int32(p)}
			if bufs[p] == nil {
				bufs[p] = make([]byte, 0, 1100*1024)
			}
			for n < benchMessages {
				got, _, err := box.store.Read(context.Background(), backend.Read{Partition: id, Offset: int64(n), MaxBytes: cap(bufs[p]), Buf: bufs[p]})
				if err != nil || len(got) == 0 {
					b.Error(err, len(got))
					return n
				}
				for len(got) > 0 {
					one, rest, err := record.Parse(got)
					if err != nil {
						b.Error(err)
					}
					n, got = int(one.LastOffset())+1, rest
				}
			}
			return n
		})
	}
	b.Run("polls", read)
	box.cfg.CacheBytes = 1 << 30
	box.reopen()
	topic, err = box.store.CreateTopic(context.Background(), backend.NewTopic{Name: "cached", Partitions: benchPartitions})
	require.NoError(b, err)
	for p := range int32(benchPartitions) {
		for range benchMessages / benchBatch {
			one := backend.Append{Partition: backend.Partition{Topic: topic.ID, Index: p}, Batch: batch}
			require.NoError(b, box.store.Append(context.Background(), []backend.Append{one})[0].Err)
		}
	}
	b.Run("cache", read)
}
