package migration

import (
	"context"
	"math"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
)

// The source has no records from gapStart up to gapEnd.
const (
	gapStart = 10
	gapEnd   = gapStart + 3*math.MaxInt32
)

// wideGap is a store that serves the gap as the Iggy backend does after an accepted loss.
type wideGap struct{ backend.Backend }

func (w *wideGap) Read(ctx context.Context, r backend.Read) ([]byte, backend.Bounds, error) {
	batches, bounds, err := w.Backend.Read(ctx, r)
	if err == nil && r.Offset >= gapStart && r.Offset < gapEnd {
		batches = message.AppendGap(nil, r.Offset, gapEnd-1)
	}
	return batches, bounds, err
}

// skip moves the end of a topic's log from gapStart to gapEnd.
func (w *wideGap) skip(t *testing.T, topic uuid.UUID) {
	for range 3 {
		var empty record.Builder
		empty.Begin(nil, record.Start{BaseTimestamp: -1})
		batch, _, err := record.Parse(empty.Finish(math.MaxInt32 - 1))
		require.NoError(t, err)
		require.NoError(t, w.Append(t.Context(), []backend.Append{{Partition: backend.Partition{Topic: topic}, Batch: batch}})[0].Err)
	}
}

// A replica copies as a migration with the same offsets does.
func TestWideGapIsCopiedWithoutRecords(t *testing.T) {
	t.Parallel()
	for name, offsets := range map[string]migrate.Offsets{"translated": migrate.Translated, "same": migrate.Same} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store := &wideGap{}
			source := start(t, fx.Decorate(func(b backend.Backend) backend.Backend {
				store.Backend = b
				return store
			}))
			p := ordersBetween(t, source, start(t))
			p.options.Offsets = offsets
			require.EqualValues(t, gapStart, p.run().Records)

			topics, err := source.Admin.ListTopics(t.Context(), "orders")
			require.NoError(t, err)
			store.skip(t, uuid.UUID(topics["orders"].ID))
			require.Zero(t, p.run().Records, "the gap")

			source.Produce(t, migratetest.Numbered("orders", 0, gapStart, 5)...)
			require.EqualValues(t, 5, p.run().Records)
			migratetest.RequireCopy(t, source, p.target, "orders")
		})
	}
}
