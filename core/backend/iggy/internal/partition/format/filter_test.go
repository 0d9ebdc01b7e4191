package format

import (
	"context"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func TestFilterWaitsForTheMemoryOfLargeBatches(t *testing.T) {
	batch := func(size int) record.Batch {
		value := strings.Repeat("v", size)
		b, _, err := record.Parse(recordtest.Values(value, value, value).Compressed(record.Gzip).Bytes())
		require.NoError(t, err)
		return b
	}
	small, largeTogether, largeRecords := batch(10), batch(usualFilteredBytes/2), batch(2*usualFilteredBytes)
	synctest.Test(t, func(t *testing.T) {
		shared := NewShared(part.Config{})
		filter := Filter{Memory: shared.FilterMemory(backend.Partition{}), From: 1, Until: math.MaxInt64}
		apply := func(b record.Batch) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			kept, err := filter.Apply(ctx, b)
			if err == nil {
				require.EqualValues(t, 2, kept.Count)
			}
			return err
		}
		other, err := shared.filters.Take(t.Context(), backend.Partition{Index: 1}, maxFilterBytes-8<<20)
		require.NoError(t, err)
		_, err = other.Grow(t.Context(), other.Key(), maxFilterBytes) // it also has the overdraft
		require.NoError(t, err)

		require.NoError(t, apply(small))
		require.ErrorIs(t, apply(largeTogether), context.DeadlineExceeded)
		require.ErrorIs(t, apply(largeRecords), context.DeadlineExceeded)
		other.Release()
		require.NoError(t, apply(largeTogether))
		require.NoError(t, apply(largeRecords))
		require.True(t, other.TryGrow(other.Key(), maxFilterBytes), "all memory has been returned")
	})
}
