package iggy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/journal"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/test/standintest"
	"github.com/iggykafka/gateway/internal/test/wiretest"
)

func newDefaultBox(t *testing.T, opts ...iggytest.Option) *box {
	t.Parallel()
	return newBox(t, iggytest.StandIn(t, append([]iggytest.Option{iggytest.At(iggytest.ClusterVersion())}, opts...)...), func(c *Config) { c.Durability = DefaultConfig().Durability })
}

func TestNativeTopicIsUnsavedUnlessTheOperatorConsents(t *testing.T) {
	b := newDefaultBox(t)
	own := b.cached(b.create("own"))
	require.Equal(t, driver.DurabilitySynced, own.Durability)
	require.Empty(t, own.Info.Unsaved)

	buffered := driver.TopicSettings{Partitions: 1, Retention: driver.KeepAll, Durability: driver.DurabilityBuffered}
	require.NoError(t, b.store.server.CreateTopic(t.Context(), driver.Topic{Stream: "kafka", Name: "native"}, buffered))
	require.Contains(t, b.topicNames(), "native")
	p, _ := b.lookUp("native")
	b.reopen()
	require.Contains(t, b.cached(p).Info.Unsaved, "`kafka-gateway topics alter native --set iggy.best.effort=true`")

	require.NoError(t, b.store.server.CreateTopic(t.Context(), driver.Topic{Stream: "kafka", Name: "other"}, buffered))
	require.Contains(t, b.topicNames(), "other")
	other, _ := b.lookUp("other")
	b.set(p, topicconfig.BestEffort, "true")
	for range 2 {
		require.Empty(t, b.cached(p).Info.Unsaved)
		require.NotEmpty(t, b.cached(other).Info.Unsaved, "the consent covers one topic")
		require.False(t, b.cached(p).Managed, "Iggy still applies the topic's retention")
		require.Equal(t, driver.KeepAll, b.cached(p).Retention)
		b.reopen()
	}
	b.set(p, topicconfig.BestEffort, "false")
	require.NotEmpty(t, b.cached(p).Info.Unsaved)

	b.cfg.Durability = durabilityBestEffort
	b.reopen()
	require.Empty(t, b.cached(p).Info.Unsaved)
}

func TestSendIsFlushedOnIggy08(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t, iggytest.At(iggytest.V08))
	b := newBox(t, server)
	p := b.create("orders")
	flushes := server.Inject(standintest.Fault{Code: wiretest.FlushMessages, Topic: "orders", Kind: standintest.SilentBefore})
	defer flushes.Release()
	appended := make(chan backend.Appended, 1)
	go func() { appended <- b.append(p, "a") }()
	require.Eventually(t, func() bool { return flushes.Hits() > 0 }, time.Minute, time.Millisecond)
	require.Empty(t, appended, "the record is acknowledged before its flush")
	flushes.Release()
	require.NoError(t, (<-appended).Err)
}

// On Iggy 0.10, every gateway fences.
func TestOnlyAGatewayBehindAProxyFences(t *testing.T) {
	at := iggytest.At(iggytest.V09)
	t.Run("direct", func(t *testing.T) { require.Equal(t, journal.Untimed, newDefaultBox(t, at).store.leaseMode()) })
	t.Run("proxied", func(t *testing.T) {
		require.Equal(t, journal.Timed, newDefaultBox(t, at, iggytest.Proxied()).store.leaseMode())
	})
}

func TestPartitionsOfANativeClientKeepTheSizeLimit(t *testing.T) {
	b := newDefaultBox(t)
	p := b.create("orders", "retention.bytes", "134217728")
	before := b.cached(p).Retention.MaxSize
	native := iggytest.NewNative(b.server, nil)
	defer native.Close()
	require.NoError(t, native.AddPartitions("kafka", "orders", 7))
	require.NoError(t, b.store.catalog.Refresh(t.Context(), time.Now()))
	require.Equal(t, 8*before, b.cached(p).Retention.MaxSize)
}

func TestCompactedTopicWithASizeLimitIsRewritten(t *testing.T) {
	b := newDefaultBox(t)
	limited := b.cached(b.create("limited", "cleanup.policy", "compact,delete", "retention.bytes", "8388608", topicconfig.Format, topicconfig.FormatRecord))
	require.Equal(t, "true", limited.Info.Overrides[topicconfig.Rewrite])
	require.False(t, limited.Info.Config.BatchFormat)
	unlimited := b.cached(b.create("unlimited", "cleanup.policy", "compact,delete", topicconfig.Format, topicconfig.FormatRecord))
	require.NotContains(t, unlimited.Info.Overrides, topicconfig.Rewrite)
}

func TestProducerBeforeTheTailSurvivesARestart(t *testing.T) {
	b := newDefaultBox(t)
	p := b.create("orders")
	payment := recordtest.Values("payment").At(time.Now().UnixMilli()).From(7, 0, 0)
	first := b.produce(p, payment)
	for range 80 {
		require.NoError(t, b.append(p, string(make([]byte, 512<<10))).Err)
	}
	b.reopen()
	require.Equal(t, first, b.produce(p, payment))
}

func TestSendWhoseFlushIsLostIsFlushedBeforeItsAcknowledgment(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t, iggytest.At(iggytest.V08))
	b := newBox(t, server)
	p := b.create("orders")
	require.NoError(t, b.append(p, "a").Err)
	server.Inject(standintest.Fault{Code: wiretest.FlushMessages, Topic: "orders", Kind: standintest.CutBefore})
	repeated := server.Inject(standintest.Fault{Code: wiretest.FlushMessages, Topic: "orders", Kind: standintest.Drip})
	require.NoError(t, b.append(p, "b").Err)
	require.Equal(t, 1, repeated.Hits())
}
