package producerstate

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/core/record"
)

// A table that reads a log backwards on demand decides like one that has seen all of it.
func TestFillingBackwards(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const now, expiration = 1, 100
		var whole, lazy Table
		var log []record.Batch
		next := func() record.Batch {
			b := record.Batch{BaseOffset: 2 * int64(len(log)), LastOffsetDelta: 1, ProducerID: rapid.Int64Range(0, 3).Draw(t, "producer")}
			p := whole.Get(b.ProducerID)
			if p == nil {
				b.BaseSequence = rapid.SampledFrom([]int32{0, math.MaxInt32 - 4}).Draw(t, "first sequence")
				return b
			}
			b.ProducerEpoch = p.Epoch + rapid.SampledFrom([]int16{0, 0, 0, 0, 0, 0, 0, 0, 1, -1}).Draw(t, "epoch change")
			if skip := rapid.SampledFrom([]int64{0, 0, 0, 0, 0, 1, -1, -2, -3, -5, -6}).Draw(t, "skipped batches"); b.ProducerEpoch == p.Epoch {
				b.BaseSequence = int32((int64(p.latest().Last) + 1 + 2*skip) & math.MaxInt32)
			}
			return b
		}
		for range rapid.IntRange(0, 40).Draw(t, "batches before") {
			b := next()
			if _, duplicate, err := whole.Check(&b, now, expiration); !duplicate && err == nil {
				whole.Add(&b, now, expiration)
				log = append(log, b)
			}
		}
		unread := len(log)
		readOne := func() {
			unread--
			lazy.AddEarlier(&log[unread], now)
		}
		for range rapid.IntRange(0, 20).Draw(t, "batches after") {
			b := next()
			for unread > 0 && lazy.NeedsEarlier(&b, now, expiration) {
				readOne()
			}
			offset, duplicate, err := whole.Check(&b, now, expiration)
			lazyOffset, lazyDuplicate, lazyErr := lazy.Check(&b, now, expiration)
			require.Equal(t, []any{offset, duplicate, err}, []any{lazyOffset, lazyDuplicate, lazyErr})
			if !duplicate && err == nil {
				whole.Add(&b, now, expiration)
				lazy.Add(&b, now, expiration)
				log = append(log, b)
			}
		}
		for unread > 0 {
			readOne()
		}
		require.Equal(t, whole.Len(), lazy.Len())
		for id, p := range whole.byID {
			require.Equal(t, p.Epoch, lazy.Get(id).Epoch)
			require.Equal(t, p.Sent(), lazy.Get(id).Sent())
		}
	})
}

func TestNeedsEarlier(t *testing.T) {
	var table Table
	table.AddEarlier(&record.Batch{ProducerID: 1, BaseSequence: 10}, 0)
	for sequence, want := range map[int32]bool{9: true, 10: false, 11: false, 20: false} {
		require.Equal(t, want, table.NeedsEarlier(&record.Batch{ProducerID: 1, BaseSequence: sequence}, 0, 100), "sequence %d", sequence)
	}
	require.True(t, table.NeedsEarlier(&record.Batch{ProducerID: 1, BaseSequence: 11}, 101, 100), "expired")
}

func TestEarlierProducersEvictNobody(t *testing.T) {
	table := Table{Pinned: func(id int64) bool { return id == Max+1 }}
	for id := range int64(Max + 2) {
		table.AddEarlier(&record.Batch{ProducerID: id}, 0)
	}
	require.Equal(t, Max+1, table.Len())
	require.Nil(t, table.Get(Max))
}
