package migratetest

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The topics and groups of FillShop.
var (
	ShopTopics = []string{"orders", "payments", "prices", "odd"}
	ShopGroups = []string{"done", "lagging", "in-gap", "expired"}
)

// FillShop writes what makes offsets differ between the sides: a trimmed log (orders), aborted
// transactions (payments) and a compacted topic (prices). The topic odd has unusual records. The
// source must compact within seconds, and has finished with that when FillShop returns.
func FillShop(t testing.TB, s *Side) {
	s.Create(t, "prices", 1, "cleanup.policy=compact", "segment.ms=100", "min.cleanable.dirty.ratio=0", "delete.retention.ms=86400000")
	s.Create(t, "orders", 3, "retention.ms=259200000")
	s.Create(t, "payments", 1)
	s.Create(t, "odd", 1, "max.message.bytes=3000000", "retention.ms=-1")

	prices := Numbered("prices", 0, 0, 60)
	for i, r := range prices {
		r.Timestamp = time.Now().Add(-time.Minute)
		if i%3 == 0 {
			r.Key = fmt.Append(nil, "once ", i)
		}
	}
	prices[59].Value = nil
	s.Produce(t, prices...)

	for partition, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.ZstdCompression()} { // the third is empty
		client := s.NewClient(t, kgo.ProducerBatchCompression(codec))
		require.NoError(t, client.ProduceSync(t.Context(), Numbered("orders", int32(partition&1), 0, 300)...).FirstErr())
	}
	s.Trim(t, "orders", 0, 105)

	// Two producers interleave, and every third transaction is aborted.
	a, b := s.NewClient(t, kgo.TransactionalID("shop-a")), s.NewClient(t, kgo.TransactionalID("shop-b"))
	for i := 0; i < 6; i += 2 {
		for _, client := range []*kgo.Client{a, b} {
			require.NoError(t, client.BeginTransaction())
		}
		for j, client := range []*kgo.Client{a, b, a} {
			require.NoError(t, client.ProduceSync(t.Context(), Numbered("payments", 0, 100*i+10*j, 3)...).FirstErr())
		}
		require.NoError(t, a.EndTransaction(t.Context(), i%3 != 0))
		require.NoError(t, b.EndTransaction(t.Context(), (i+1)%3 != 0))
	}
	Await(t, "the markers", func() bool {
		ends, err := s.Admin.ListCommittedOffsets(t.Context(), "payments")
		return err == nil && ends["payments"][0].Offset == 33
	})

	s.Produce(t,
		&kgo.Record{Topic: "odd"},
		&kgo.Record{Topic: "odd", Key: []byte{}, Value: []byte{}, Timestamp: time.UnixMilli(1)},
		&kgo.Record{Topic: "odd", Value: []byte{0, 255}, Headers: []kgo.RecordHeader{{Key: "z"}, {Key: "a", Value: []byte{}}, {Key: "z", Value: []byte("again")}, {}}},
		&kgo.Record{Topic: "odd", Value: []byte("unsorted"), Headers: []kgo.RecordHeader{{Key: "z", Value: []byte("1")}, {Key: "a", Value: []byte("2")}}},
	)
	require.NoError(t, s.NewClient(t, kgo.ProducerBatchCompression(kgo.NoCompression())).ProduceSync(t.Context(),
		&kgo.Record{Topic: "odd", Value: bytes.Repeat([]byte("large"), 300_000)}).FirstErr())

	// Only a segment that is closed gets compacted, and a new record closes it.
	extra := 0
	Await(t, "compaction", func() bool {
		time.Sleep(150 * time.Millisecond)
		extra++
		s.Produce(t, &kgo.Record{Topic: "prices", Key: fmt.Append(nil, "extra ", extra), Value: []byte("1")})
		return len(s.Read(t, "prices")[0]) == 20+7+extra
	})

	for group, offsets := range map[string][4]int64{ // for orders/0, orders/1, payments and prices
		"done": {300, 300, 33, int64(60 + extra)}, "lagging": {150, 7, 4, 30}, "in-gap": {105, 0, 9, 10}, "expired": {20, 299, 15, 0},
	} {
		s.Commit(t, group, "orders", 0, offsets[0])
		s.Commit(t, group, "orders", 1, offsets[1])
		s.Commit(t, group, "payments", 0, offsets[2])
		s.Commit(t, group, "prices", 0, offsets[3])
	}
}

// RequireShop checks the copy of FillShop.
func RequireShop(t testing.TB, source, target *Side) {
	t.Helper()
	for _, topic := range ShopTopics {
		RequireCopy(t, source, target, topic, ShopGroups...)
	}
}

// KeepProducing writes to the first two partitions of a topic until stop is called.
func (s *Side) KeepProducing(t testing.TB, topic string) (stop func()) {
	client := s.NewClient(t)
	ctx, cancel := context.WithCancel(t.Context())
	var producing sync.WaitGroup
	producing.Go(func() {
		for n := 1000; ctx.Err() == nil; n += 20 {
			// Not canceled, so that no record is in flight after stop.
			if err := client.ProduceSync(t.Context(), append(Numbered(topic, 0, n, 20), Numbered(topic, 1, n, 20)...)...).FirstErr(); err != nil {
				if t.Context().Err() == nil {
					t.Errorf("producing to %s: %v", topic, err)
				}
				return
			}
			time.Sleep(50 * time.Millisecond)
		}
	})
	stop = func() {
		cancel()
		producing.Wait()
	}
	t.Cleanup(stop)
	return stop
}
