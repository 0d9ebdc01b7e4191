package mirrors_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/plugin"
	"github.com/iggykafka/gateway/security/audit"
)

// Both clusters number their producers from 0, so the first new record would be taken for a
// duplicate if the copy had kept its producer.
func TestProducersWaitForThePromotion(t *testing.T) {
	eachBackend(t, func(t *testing.T, store fx.Option) {
		refused := make(chan struct{})
		noteRefusal := sync.OnceFunc(func() { close(refused) })
		g := start(t, store, gatewaytest.Config(func(c *app.Config) { c.Mirror.ExemptPlugins = []string{"watcher"} }),
			plugin.New("watcher", plugin.Around(func(ctx context.Context, _ handler.Call, _ *kmsg.ProduceRequest, next plugin.Next[*kmsg.ProduceResponse]) (*kmsg.ProduceResponse, error) {
				resp, err := next(ctx)
				if err == nil && resp.Topics[0].Partitions[0].ErrorCode == kerr.NotEnoughReplicas.Code {
					noteRefusal()
				}
				return resp, err
			})))
		g.create("t")
		g.fill("t", 10, 3)

		producer := g.connect(kgo.MetadataMinAge(10*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))
		var results kgo.FirstErrPromise
		for i := range 3 {
			producer.Produce(t.Context(), &kgo.Record{Topic: "t", Value: fmt.Append(nil, 10+i)}, results.Promise())
		}
		<-refused
		require.NoError(t, g.alter("t", mirror.Promote()))
		require.NoError(t, results.Err())

		for i, r := range g.poll(g.connect(kgo.ConsumeTopics("t")), 4) {
			require.Equal(t, []int64{3, 10, 11, 12}[i], r.Offset)
			require.Equal(t, fmt.Sprint(r.Offset), string(r.Value))
		}
	})
}

func TestPromotionFencesRecordsCommitsAndConfigs(t *testing.T) {
	eachBackend(t, func(t *testing.T, store fx.Option) {
		g := start(t, store)
		g.create("t")
		g.fill("t", 10, 3)
		retention := func(ms string) change { return change{Name: "retention.ms", Value: &ms} }
		require.NoError(t, g.copyCommit("g", "t", source, 10))
		require.NoError(t, g.alter("t", mirror.KeepSource(source), retention("-1")))

		require.ErrorIs(t, g.copyCommit("g", "t", source, 11), kerr.OffsetOutOfRange)
		require.ErrorIs(t, g.copyCommit("g", "t", "other", 5), kerr.InvalidTopicException)
		require.ErrorIs(t, g.alter("t", mirror.KeepSource("other"), retention("1")), kerr.InvalidConfig)
		replaced, err := g.admin.AlterTopicConfigsState(t.Context(), nil, "t")
		require.NoError(t, err)
		require.ErrorIs(t, replaced[0].Err, kerr.InvalidConfig, "AlterConfigs does not promote by omission")
		deleted, err := g.admin.DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 5}}})
		require.NoError(t, err)
		require.ErrorIs(t, deleted["t"][0].Err, kerr.PolicyViolation)
		require.Equal(t, map[string]string{mirror.SourceConfig: source, "retention.ms": "-1"}, g.configs("t", mirror.SourceConfig, "retention.ms"))

		for range 2 {
			require.NoError(t, g.alter("t", mirror.Promote()))
		}
		require.Equal(t, kerr.InvalidTopicException.Code, g.send("t", 10, 10, g.covering(10, 11, 10)).ErrorCode)
		require.ErrorIs(t, g.copyCommit("g", "t", source, 5), kerr.InvalidTopicException)
		require.ErrorIs(t, g.alter("t", mirror.KeepSource(source), retention("1")), kerr.InvalidConfig)

		require.Equal(t, map[string]string{"retention.ms": "-1"}, g.configs("t", mirror.SourceConfig, "retention.ms"))
		commits, err := g.admin.FetchOffsets(t.Context(), "g")
		require.NoError(t, err)
		require.EqualValues(t, 10, commits["t"][0].At)
		require.EqualValues(t, -1, commits["t"][0].LeaderEpoch)
	})
}

// configs returns those of the named configs that DescribeConfigs lists.
func (g *target) configs(topic string, names ...string) map[string]string {
	described, err := g.admin.DescribeTopicConfigs(g.Context(), topic)
	require.NoError(g, err)
	found := map[string]string{}
	for _, c := range described[0].Configs {
		if slices.Contains(names, c.Key) {
			found[c.Key] = c.MaybeValue()
		}
	}
	return found
}

func TestLogStartStaysAtTheCommitOfAnActiveGroup(t *testing.T) {
	for _, coordinator := range []string{"memory", "durable"} {
		t.Run(coordinator, func(t *testing.T) {
			eachBackend(t, func(t *testing.T, store fx.Option) {
				g := start(t, store, gatewaytest.Config(func(c *app.Config) { c.Groups.Coordinator = coordinator }))
				g.create("t")
				g.fill("t", 10, 2, 4, 6)
				require.NoError(t, g.copyCommit("idle", "t", source, 1))
				member := g.connect(kgo.ConsumerGroup("active"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
				records := g.poll(member, 3)

				for _, r := range records[:2] {
					require.NoError(t, member.CommitRecords(t.Context(), r))
					require.Equal(t, mirror.ImportResult{LogStart: r.Offset + 1, End: 10}, g.send("t", 10, 8, nil))
				}
				require.ErrorIs(t, g.copyCommit("active", "t", source, 9), kerr.UnknownMemberID)
				member.Close()
				require.Equal(t, mirror.ImportResult{LogStart: 8, End: 10}, g.send("t", 10, 8, nil))
			})
		})
	}
}

func TestConsumersWithAnEpochOfTheSource(t *testing.T) {
	eachBackend(t, func(t *testing.T, store fx.Option) {
		g := start(t, store)
		g.create("t")
		g.fill("t", 10, 2, 4, 6)
		require.NoError(t, g.alter("t", mirror.Promote()))
		for range 5 {
			require.NoError(t, g.client.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		}
		for offset, next := range map[int64]int64{3: 4, 7: 10, 10: 10} {
			require.Equal(t, next, g.poll(g.connect(at("t", kgo.NewOffset().At(offset).WithEpoch(7))), 1)[0].Offset)
		}

		var lost *kgo.ErrDataLoss
		require.ErrorAs(t, g.connect(at("t", kgo.NewOffset().At(12).WithEpoch(7))).PollFetches(t.Context()).Err(), &lost)
		require.EqualValues(t, 10, lost.ResetTo)
	})
}

// A response never ends in an empty batch, which would leave librdkafka's position short of the end.
func TestFetchEndsWithARecordOrAMarker(t *testing.T) {
	eachBackend(t, func(t *testing.T, store fx.Option) {
		g := start(t, store)
		g.create("t")
		g.fill("t", 1<<32, 2, 5)
		fetch := func(offset int64, isolation int8) (last record.Batch) {
			req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
			p.FetchOffset, p.PartitionMaxBytes, req.IsolationLevel = offset, 1<<20, isolation
			req.Topics = []kmsg.FetchRequestTopic{{TopicID: g.ids["t"], Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			resp, err := req.RequestWith(t.Context(), g.client.SeedBrokers()[0])
			require.NoError(t, err)
			for rest := resp.Topics[0].Partitions[0].RecordBatches; len(rest) > 0; {
				last, rest, err = record.Parse(rest)
				require.NoError(t, err)
			}
			return last
		}
		for isolation := range int8(2) {
			require.EqualValues(t, 5, fetch(0, isolation).LastOffset())
			marker := fetch(6, isolation)
			require.True(t, marker.Control())
			require.EqualValues(t, 1<<32-1, marker.LastOffset())
		}
	})
}

func TestImportsDoNotBypassPlugins(t *testing.T) {
	pass := func(context.Context, handler.Call, *plugin.Record) error { return nil }
	harmless := fx.Options(
		plugin.New("reads", plugin.Filter{Topics: []string{"*"}, Fetch: pass}),
		plugin.New("decorates", plugin.BackendDecorator(func(next backend.Backend) backend.Backend { return struct{ backend.Backend }{next} })))
	filter := plugin.New("checks", plugin.Filter{Topics: []string{"checked.*"}, Produce: pass})
	all := plugin.New("checks", plugin.AroundAll(func(ctx context.Context, _ handler.Call, _ kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
		return next(ctx)
	}))
	for name, c := range map[string]struct {
		plugin  fx.Option
		exempt  string
		refused []string
	}{
		"filter":            {filter, "reads", []string{"checked.a"}},
		"exempt filter":     {filter, "checks", nil},
		"middleware":        {all, "reads", []string{"checked.a", "other"}},
		"exempt middleware": {all, "checks", nil},
	} {
		t.Run(name, func(t *testing.T) {
			g := start(t, harmless, c.plugin, gatewaytest.Config(func(cfg *app.Config) { cfg.Mirror.ExemptPlugins = []string{c.exempt} }))
			for _, topic := range []string{"checked.a", "other"} {
				g.create(topic)
				got := g.send(topic, 0, 0, g.covering(0, 1, 0))
				if !slices.Contains(c.refused, topic) {
					require.Equal(t, mirror.ImportResult{End: 1}, got)
					continue
				}
				require.Equal(t, kerr.PolicyViolation.Code, got.ErrorCode)
				require.Regexp(t, "of checks;.*mirror.exempt_plugins", *got.ErrorMessage)
			}
		})
	}
}

func TestImportsAreAuditedOncePerTopicAndConnection(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	g := start(t, fx.Decorate(func(security.Audit) (security.Audit, error) {
		return audit.New(audit.DefaultConfig(), zap.New(core), nil)
	}))
	g.create("a", "b")
	for range 2 {
		for _, topic := range []string{"a", "b", "a", "b"} {
			require.Zero(t, g.send(topic, 0, 0, nil).ErrorCode)
		}
		g.reconnect()
	}
	var topics []any
	// The log also has the creation of the topics.
	for _, line := range logs.FilterMessage("records are being imported").All() {
		require.Equal(t, source, line.ContextMap()["source"])
		require.Equal(t, "127.0.0.1", line.ContextMap()["host"])
		topics = append(topics, line.ContextMap()["topic"])
	}
	require.Equal(t, []any{"a", "b", "a", "b"}, topics)
}

func advertises(t *testing.T, client *kgo.Client, software string) bool {
	req := kmsg.ApiVersionsRequest{ClientSoftwareName: software, ClientSoftwareVersion: "1", NodeID: -1}
	resp, err := req.RequestWith(t.Context(), client)
	require.NoError(t, err)
	require.NotEmpty(t, resp.ApiKeys)
	return slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == mirror.ImportKey })
}

func TestOtherClientsDoNotSeeTheAPI(t *testing.T) {
	g := start(t)
	require.True(t, advertises(t, g.client, mirror.Software))
	require.False(t, advertises(t, g.connect(), "apache-kafka-java"))
}

func TestIggy08RefusesMirrors(t *testing.T) {
	g := start(t, gatewaytest.Iggy(iggytest.StandIn(t, iggytest.At(iggytest.V08)).Address(), "mirrors"))
	configs := map[string]*string{mirror.SourceConfig: new(source)}
	for _, create := range []func(context.Context, int32, int16, map[string]*string, ...string) (kadm.CreateTopicResponses, error){
		g.admin.ValidateCreateTopics, g.admin.CreateTopics,
	} {
		created, err := create(t.Context(), 1, -1, configs, "t")
		require.NoError(t, err)
		require.ErrorIs(t, created["t"].Err, kerr.InvalidConfig)
		require.Contains(t, created["t"].ErrMessage, "needs Iggy 0.9 or later")
	}
	_, err := g.admin.CreateTopic(t.Context(), 1, -1, nil, "t")
	require.NoError(t, err)
	require.ErrorIs(t, g.alter("t", mirror.KeepSource(source)), kerr.InvalidConfig)
}
