package migration

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/plugin"
)

// withKafkasTraits makes a gateway report the broker config by which a migration recognizes Kafka.
var withKafkasTraits = plugin.New("kafka", plugin.Around(func(
	ctx context.Context, _ handler.Call, _ *kmsg.DescribeConfigsRequest, next plugin.Next[*kmsg.DescribeConfigsResponse],
) (*kmsg.DescribeConfigsResponse, error) {
	resp, err := next(ctx)
	if err == nil && len(resp.Resources) > 0 && resp.Resources[0].ResourceType == kmsg.ConfigResourceTypeBroker {
		broker := &resp.Resources[0]
		broker.Configs = append(broker.Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: "num.network.threads", Value: new("3")})
	}
	return resp, err
}))

func TestOnlyAMirrorOfKafkaExpiresByItsTimestamps(t *testing.T) {
	t.Parallel()
	target := start(t, gatewaytest.Config(func(c *app.Config) { c.Storage.RetentionInterval = time.Second }))
	mirrorOf := func(source *migratetest.Side, topic string) {
		source.Create(t, topic, 1)
		source.Produce(t, &kgo.Record{Topic: topic, Value: []byte("backfilled"), Timestamp: time.Now().Add(-30 * 24 * time.Hour)})
		p := newPair(t, source, target).same()
		p.options.StateTopic = "__state-of-" + topic
		p.run()
		summary, err := p.finish()
		require.NoError(t, err)
		require.NotContains(t, text(summary.Findings), "a week longer")
	}
	mirrorOf(start(t), "of-gateway")
	mirrorOf(start(t, withKafkasTraits), "of-kafka")
	startOf := func(topic string) int64 {
		starts, err := target.Admin.ListStartOffsets(t.Context(), topic)
		require.NoError(t, err)
		return starts[topic][0].Offset
	}
	migratetest.Await(t, "the mirror of Kafka has expired", func() bool { return startOf("of-kafka") == 1 })
	require.Zero(t, startOf("of-gateway"))
}

func TestPlanAsksForRoomForAnotherWeek(t *testing.T) {
	const warning = "room for another week"
	p := orders(t)
	require.Contains(t, text(p.plan().Findings), warning)
	require.NotContains(t, text(p.same().plan().Findings), warning)
}

func TestPlanAcceptsTheDefaultRetentionOfOffsets(t *testing.T) {
	t.Parallel()
	week := start(t, gatewaytest.Config(func(c *app.Config) { c.Groups.OffsetsRetention = 7 * 24 * time.Hour }))
	century := start(t)
	require.NotContains(t, text(newPair(t, week, century).plan().Findings), "offsets.retention.minutes")
	require.Contains(t, text(newPair(t, century, week).plan().Findings), "offsets.retention.minutes")
}

func TestGroupsThatHaveLeftMemoryAreCopied(t *testing.T) {
	p := orders(t, gatewaytest.Config(func(c *app.Config) { c.Groups.Coordinator, c.Groups.MaxGroups = "durable", 1 }))
	groups := []string{"a", "b", "c"}
	for _, group := range groups {
		p.source.Commit(t, group, "orders", 0, 4)
	}
	listed, err := p.source.Admin.ListGroups(t.Context())
	require.NoError(t, err)
	require.False(t, slices.Contains(listed.Groups(), "a"))
	p.run()
	migratetest.RequireCopy(t, p.source, p.target, "orders", groups...)
}
