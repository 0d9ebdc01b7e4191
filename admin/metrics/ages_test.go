package metrics

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/lag"
)

// dated is a fake whose records in partition 0 have one timestamp. Its other partition cannot be read.
type dated struct {
	*fake
	timestamp time.Time
}

func (d dated) Stable(ctx context.Context, p backend.Partition) (backend.Stable, error) {
	bounds, err := d.Bounds(ctx, p)
	return backend.Stable{Bounds: bounds, LastStable: bounds.End}, err
}

func (d dated) Read(_ context.Context, r backend.Read) ([]byte, backend.Bounds, error) {
	if r.Partition.Index > 0 {
		return nil, backend.Bounds{}, backend.ErrUnavailable
	}
	batch := recordtest.Values("v").At(d.timestamp.UnixMilli())
	batch.BaseOffset = r.Offset
	return batch.Bytes(), backend.Bounds{}, nil
}

func TestLagInSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		f.commit("current", 100, 200)
		f.commit("late", 90, 200)
		f.commit("unknown", 100, 190)
		f.commit(failedjobs.BookmarkGroup("queue", "jobs"), 0, 0) // it is no group of consumers
		s := opened(f, DefaultConfig())
		s.ages = lag.NewAges(dated{f, time.Now().Add(-time.Hour)})
		require.Equal(t, []string{"current/orders 0", "late/orders 3600"}, scrape(t, s, "consumer_lag_seconds"))
		require.Empty(t, scrape(t, s, "consumer_subscribed"))
	})
}

// slowSizes has topics whose sizes take 50 ms each to read.
type slowSizes struct {
	*fake
	bytes map[uuid.UUID]int64
}

func (s slowSizes) Sizes(_ context.Context, topic uuid.UUID) ([]int64, error) {
	time.Sleep(50 * time.Millisecond)
	if s.bytes[topic] < 0 {
		return nil, backend.ErrUnavailable
	}
	return []int64{s.bytes[topic], 1}, nil
}

func TestSizesAreRefreshedInRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := slowSizes{newFake(), map[uuid.UUID]int64{}}
		var topics []backend.Topic
		for i := range byte(8) {
			topics = append(topics, backend.Topic{Name: fmt.Sprint(i), ID: uuid.UUID{i}})
			store.bytes[uuid.UUID{i}] = 10 * int64(i)
		}
		var z sizes
		require.Equal(t, []topicSize{{"3", 31}, {"2", 21}}, z.largest(t.Context(), store, topics, 2))
		require.Equal(t, []topicSize{{"7", 71}, {"6", 61}}, z.largest(t.Context(), store, topics, 2))
		store.bytes[uuid.UUID{3}] = -1
		require.Equal(t, []topicSize{{"4", 41}, {"2", 21}}, z.largest(t.Context(), store, topics[:5], 2), "without deleted topics and unknown sizes")
		require.Empty(t, z.largest(t.Context(), store, topics, 0))
	})
}
