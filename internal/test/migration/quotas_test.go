package migration

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/plugin"
)

// setQuota sets a quota of a user or a client ID, or of their default for an empty name.
func setQuota(t *testing.T, side *migratetest.Side, kind, name, key string, value float64) {
	entity := kadm.ClientQuotaEntity{{Type: kind}}
	if name != "" {
		entity[0].Name = &name
	}
	altered, err := side.Admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{Entity: entity, Ops: []kadm.AlterClientQuotaOp{{Key: key, Value: value}}}})
	require.NoError(t, err)
	require.NoError(t, altered[0].Err)
}

// incompressible returns records of 1,000 bytes.
func incompressible(topic string, count int) []*kgo.Record {
	records, random := migratetest.Numbered(topic, 0, 0, count), rand.NewChaCha8([32]byte{})
	for _, r := range records {
		r.Value = make([]byte, 1000)
		_, _ = random.Read(r.Value)
	}
	return records
}

type largestBatch struct{ atomic.Int64 }

func (l *largestBatch) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	l.Store(max(l.Load(), int64(m.UncompressedBytes)))
}

func TestBatchesFitTheSmallestQuota(t *testing.T) {
	p := orders(t)
	p.source.Produce(t, incompressible("orders", 300)...)
	setQuota(t, p.source, "client-id", "slow", "consumer_byte_rate", 10_000)
	p.run()
	var largest largestBatch
	reader := p.target.NewClient(t, kgo.ConsumeTopics("orders"), kgo.WithHooks(&largest))
	for n := 0; n < 310; {
		n += reader.PollFetches(t.Context()).NumRecords()
	}
	require.InDelta(t, 45_000, largest.Load(), 5_000)
}

// The quota is set after the copy, so the batch is above it.
func TestConsumerWithASmallQuota(t *testing.T) {
	eachBackend(t, func(t *testing.T, target *migratetest.Side) {
		p := ordersBetween(t, start(t), target)
		p.source.Produce(t, incompressible("orders", 900)...)
		p.run()
		setQuota(t, target, "client-id", "slow", "consumer_byte_rate", 50_000)
		ctx, cancel := context.WithTimeout(t.Context(), migratetest.Patience)
		defer cancel()
		records := target.NewClient(t, kgo.ClientID("slow"), kgo.ConsumeTopics("orders")).PollFetches(ctx).Records()
		require.NotEmpty(t, records)
		require.Equal(t, p.source.Read(t, "orders")[0][:len(records)].Contents(), migratetest.Log(records).Contents())
	})
}

func TestThrottledSource(t *testing.T) {
	t.Parallel()
	var fetches, smallest atomic.Int32
	p := ordersBetween(t, start(t, plugin.New("throttle", plugin.Around(func(ctx context.Context, _ handler.Call,
		req *kmsg.FetchRequest, next plugin.Next[*kmsg.FetchResponse],
	) (*kmsg.FetchResponse, error) {
		if fetches.Add(1) <= 3 {
			smallest.Store(req.MaxBytes)
			return &kmsg.FetchResponse{ThrottleMillis: 1}, nil
		}
		return next(ctx)
	}))), start(t))
	p.options.Timeout = time.Millisecond
	require.EqualValues(t, 10, p.run().Records)
	require.EqualValues(t, 128<<10/16, smallest.Load(), "a sixteenth of the first fetch")
}

func TestStatusAfterFinishHasNotSetAQuota(t *testing.T) {
	t.Parallel()
	var refuse atomic.Bool
	p := ordersBetween(t, start(t), start(t, plugin.New("refuse", plugin.Around(func(ctx context.Context, _ handler.Call,
		_ *kmsg.AlterClientQuotasRequest, next plugin.Next[*kmsg.AlterClientQuotasResponse],
	) (*kmsg.AlterClientQuotasResponse, error) {
		if refuse.Load() {
			return &kmsg.AlterClientQuotasResponse{Entries: []kmsg.AlterClientQuotasResponseEntry{{ErrorCode: kerr.PolicyViolation.Code}}}, nil
		}
		return next(ctx)
	}))))
	setQuota(t, p.source, "user", "", "producer_byte_rate", 1e6)
	p.run()
	refuse.Store(true)
	_, err := p.finish()
	require.ErrorIs(t, err, migrate.ErrIncomplete)
	require.ErrorContains(t, p.status().Ready(migrate.StepProducers), "quotas: the last run reported")
	refuse.Store(false)
	p.mustFinish()
	require.NoError(t, p.status().Ready(migrate.StepProducers))
}

func TestQuotasThatWouldThrottleTheCopyComeLast(t *testing.T) {
	p := orders(t)
	p.source.Create(t, "refunds", 1)
	p.options.TargetUser = "mover"
	for _, entity := range [][2]string{{"client-id", ""}, {"user", ""}, {"user", "mover"}, {"client-id", "kgo"}, {"client-id", "shop"}, {"user", "alice"}} {
		setQuota(t, p.source, entity[0], entity[1], "producer_byte_rate", 1e6)
	}
	summary := p.run()
	require.Equal(t, 2, summary.Quotas)
	require.Contains(t, text(summary.Findings), "4 could throttle the migration")
	p.options.Selection.TopicPatterns = []string{"orders"}
	require.Zero(t, p.mustFinish().Quotas)
	p.options.Selection.TopicPatterns = nil
	require.Equal(t, 4, p.mustFinish().Quotas)
	require.Zero(t, p.plan().Quotas)
}
