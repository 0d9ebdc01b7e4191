package plugins

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/plugin"
)

// unreliableStore refuses some appends after it has let the next request begin.
type unreliableStore struct {
	backend.Backend
	appends, followers atomic.Int64
}

func (s *unreliableStore) Append(ctx context.Context, batches []backend.Append) []backend.Appended {
	if slices.ContainsFunc(batches, func(a backend.Append) bool { return a.Follows }) {
		s.followers.Add(1)
	}
	if n := s.appends.Add(1); n%7 != 2 || n > 30 {
		return s.Backend.Append(ctx, batches)
	}
	backend.Queued(ctx)
	time.Sleep(5 * time.Millisecond)
	return slices.Repeat([]backend.Appended{{Err: backend.ErrUnavailable}}, len(batches))
}

func TestOverlappingRequestsKeepTheOrderOnIggy(t *testing.T) {
	t.Parallel()
	const partitions, records = 8, 2000
	iggytest.EachOf(t, []iggytest.Version{iggytest.V08, iggytest.V09, iggytest.V010}, func(t *testing.T, start iggytest.Start) {
		store := new(unreliableStore)
		addr := gatewaytest.Start(t, gatewaytest.Iggy(start(t).Address(), "overlap"),
			plugin.New("unreliable", plugin.Concurrent, plugin.BackendDecorator(func(next backend.Backend) backend.Backend {
				store.Backend = next
				return store
			})))
		for topic, option := range map[string]kgo.Opt{"idempotent": kgo.ClientID("c"), "transactional": kgo.TransactionalID("id")} {
			client := newClient(t, addr, option, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(1024),
				kgo.RetryBackoffFn(func(int) time.Duration { return time.Millisecond }))
			_, err := kadm.NewClient(client).CreateTopic(t.Context(), partitions, 1, nil, topic)
			require.NoError(t, err)
			var sent []*kgo.Record
			for i := range int32(records) {
				sent = append(sent, &kgo.Record{Topic: topic, Partition: i % partitions, Value: fmt.Appendf(nil, "%0100d", i/partitions)})
			}
			store.appends.Store(0)
			if topic == "transactional" {
				require.NoError(t, client.BeginTransaction())
			}
			require.NoError(t, client.ProduceSync(t.Context(), sent...).FirstErr())
			if topic == "transactional" {
				require.NoError(t, client.EndTransaction(t.Context(), kgo.TryCommit))
			}
			for _, r := range consume(t, addr, topic, records, kgo.FetchIsolationLevel(kgo.ReadCommitted())) {
				require.Equal(t, fmt.Sprintf("%0100d", r.Offset), string(r.Value), "%s, partition %d", topic, r.Partition)
			}
			t.Logf("%s: %d appends, of which %d followed one in progress", topic, store.appends.Load(), store.followers.Swap(0))
		}
	})
}
