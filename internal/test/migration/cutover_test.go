package migration

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/plugin"
)

// ready returns the steps that status allows.
func (p *pair) ready() (steps []string) {
	status := p.status()
	for _, step := range []string{migrate.StepConsumers, migrate.StepFinish, migrate.StepProducers} {
		if status.Ready(step) == nil {
			steps = append(steps, step)
		}
	}
	return steps
}

func TestStepsOfTheCutOver(t *testing.T) {
	p := orders(t)
	p.source.Commit(t, "billing", "orders", 0, 4)
	require.Empty(t, p.ready())
	p.run()
	p.source.Produce(t, migratetest.Numbered("orders", 0, 10, 1)...)
	require.Equal(t, []string{"consumers"}, p.ready())
	p.run()
	require.Equal(t, []string{"consumers", "finish"}, p.ready())
	p.mustFinish()
	require.Equal(t, []string{"consumers", "finish", "producers"}, p.ready())
}

func TestKafkaStreams(t *testing.T) {
	p := orders(t)
	p.source.Create(t, "counter-totals-changelog", 1, "cleanup.policy=compact")
	p.source.Create(t, "expired-totals-changelog", 1, "cleanup.policy=compact")
	p.source.Commit(t, "counter", "orders", 0, 4)
	p.source.Commit(t, "plain", "orders", 0, 4)
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "orders", At: 4, LeaderEpoch: -1, Metadata: "AgAAAZQAAAAAAAAAAA=="})
	require.NoError(t, p.source.Admin.CommitAllOffsets(t.Context(), "global-only", offsets))
	advised := func(findings []migrate.Finding) {
		t.Helper()
		var subjects []string
		for _, f := range findings {
			require.Contains(t, f.Message, "delete the local state")
			subjects = append(subjects, f.Subject)
		}
		require.Equal(t, []string{"expired-totals-changelog", "group counter", "group global-only"}, subjects)
	}
	advised(p.planBeyondOffsets())
	p.run()
	advised(p.status().Findings)
	require.Equal(t, []string{"finish"}, p.ready())
	advised(p.mustFinish().Findings)
	require.Len(t, p.ready(), 3)
}

func TestKafkaStreamsWithoutItsChangelog(t *testing.T) {
	p := orders(t)
	for _, application := range []string{"counter", "counter-v2"} {
		p.source.Create(t, application+"-totals-changelog", 1, "cleanup.policy=compact")
		p.source.Commit(t, application, "orders", 0, 4)
	}
	member := p.source.NewClient(t, kgo.ConsumerGroup("counter-v2"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	require.NotEmpty(t, member.PollRecords(t.Context(), 1).Records()) // so that the source lists the group
	p.options.Selection = migrate.Selection{TopicPatterns: []string{"orders"}, GroupPatterns: []string{"counter"}}
	p.run()
	p.mustFinish()
	require.ErrorContains(t, p.status().Ready(migrate.StepConsumers), "counter-totals-changelog, which no run has copied")
	p.options.Selection.TopicPatterns = []string{"orders", "counter-totals-changelog"}
	p.run()
	p.mustFinish()
	require.Len(t, p.ready(), 3)
}

func TestTopicWithTheNameOfAFindingsSubject(t *testing.T) {
	p := orders(t)
	p.source.Create(t, "groups", 1)
	p.run()
	p.options.Selection.GroupPatterns = []string{"biling"}
	require.ErrorContains(t, p.status().Ready(migrate.StepConsumers), `"biling" matches no group`)
}

func TestKafkaConnect(t *testing.T) {
	p := orders(t)
	for _, topic := range []string{"cdc.positions", "connect-offsets", "etl.settings", "prices"} {
		p.source.Create(t, topic, 1, "cleanup.policy=compact")
	}
	p.source.Produce(t, &kgo.Record{Topic: "etl.settings", Key: []byte("connector-archive"), Value: []byte("{}")}, migratetest.Numbered("prices", 0, 0, 1)[0])
	p.source.Produce(t, &kgo.Record{Topic: "cdc.positions", Key: []byte(`{"schema":null,"payload":["engine",{"server":"db"}]}`), Value: []byte("{}")})
	p.source.Commit(t, "connect-archive", "orders", 0, 4)
	require.Contains(t, text(p.plan().Findings), "etl.settings: Kafka Connect")
	p.run()
	safe := map[string]bool{}
	for _, topic := range p.status().Topics {
		safe[topic.Name] = topic.Safe
	}
	require.Equal(t, map[string]bool{"cdc.positions": false, "connect-offsets": false, "etl.settings": false, "orders": true, "prices": true}, safe)
	require.Equal(t, []string{"finish"}, p.ready())

	p.options.Selection.TopicPatterns = []string{"orders"}
	p.mustFinish()
	require.False(t, p.status().Groups[0].Safe, "the workers' topics are not finished")
	p.options.Selection.TopicPatterns = nil
	p.mustFinish()
	require.True(t, p.status().Safe)

	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.ProtocolType, join.InstanceID, join.SessionTimeoutMillis = "workers", "connect", new("w1"), 300_000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "sessioned"}}
	joined, err := join.RequestWith(t.Context(), p.source.Client)
	require.NoError(t, err)
	require.Zero(t, joined.ErrorCode)
	require.Contains(t, p.status().Topics[0].Detail, "the group workers still run on the source")
}

func TestShareGroup(t *testing.T) {
	p := orders(t)
	ctx := t.Context()
	p.source.Trim(t, "orders", 0, 2)
	moveTo := func(offset int64) {
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, offset, -1)
		altered, err := p.source.Admin.AlterShareGroupOffsets(ctx, "workers", offsets)
		require.NoError(t, err)
		require.NoError(t, altered.Error())
	}
	moveTo(3)
	require.Equal(t, []migrate.PlannedGroup{{Name: "workers", Action: "copy", Partitions: 1, Lag: 7}}, p.plan().Groups)
	p.run()
	require.True(t, p.status().Safe)
	moveTo(6)
	require.Equal(t, "behind", p.status().Groups[0].State)
	p.run()

	alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
	alter.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}}
	_, err := alter.RequestWith(ctx, p.source.Client)
	require.NoError(t, err)
	require.Equal(t, "a run has yet to copy its configs", p.status().Groups[0].Detail)
	require.Equal(t, 1, p.mustFinish().Groups)
	require.True(t, p.status().Safe)

	worker := p.target.NewClient(t, kgo.ShareGroup("workers"), kgo.ConsumeTopics("orders"))
	require.Equal(t, "value 6", string(worker.PollFetches(ctx).Records()[0].Value))
	moveTo(2)
	require.Contains(t, text(p.run().Findings), "it is active on the target")
}

func TestIDWithBothKindsOfOffsets(t *testing.T) {
	t.Parallel()
	memory := gatewaytest.Config(func(c *app.Config) { c.Groups.Coordinator = "memory" })
	p := ordersBetween(t, start(t, memory), start(t))
	ctx := t.Context()
	var starts kadm.Offsets
	starts.AddOffset("orders", 0, 3, -1)
	_, err := p.source.Admin.AlterShareGroupOffsets(ctx, "both", starts)
	require.NoError(t, err)
	p.source.Commit(t, "both", "orders", 0, 7)

	const finding = "also committed offsets, which are not copied"
	require.Contains(t, text(p.plan().Findings), finding)
	require.Contains(t, text(p.run().Findings), finding)
	status := p.status()
	require.False(t, status.Safe)
	require.Contains(t, status.Groups[0].Detail, finding)
	require.EqualValues(t, 3, status.Groups[0].Offsets[0].Target, "the start offset is still copied")

	_, err = p.source.Admin.DeleteShareGroupOffsets(ctx, "both", "orders")
	require.NoError(t, err)
	_, err = p.target.Admin.DeleteGroup(ctx, "both")
	require.NoError(t, err)
	p.run()
	status = p.status()
	require.True(t, status.Safe)
	require.EqualValues(t, 7, status.Groups[0].Offsets[0].Target)
}

func TestRunningGroupOnASourceBeforeKafka26(t *testing.T) {
	p := orders(t)
	p.source.Commit(t, "billing", "orders", 0, 4)
	member := p.source.NewClient(t, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	require.NotEmpty(t, member.PollRecords(t.Context(), 1).Records())
	p.source.Client = p.source.NewClient(t, kgo.MaxVersions(kversion.V2_5_0()))
	p.run()
	require.Equal(t, "active on source", p.status().Groups[0].State)
	require.Contains(t, text(p.mustFinish().Findings), "it still has members on the source")
	member.Close()
	require.True(t, p.status().Safe)
}

// Each look at the source finds that the group has committed again.
func TestConsumerThatAssignsItsPartitions(t *testing.T) {
	t.Parallel()
	var reads atomic.Int64
	p := ordersBetween(t, start(t, plugin.New("commit", plugin.Around(func(ctx context.Context, _ handler.Call,
		_ *kmsg.OffsetFetchRequest, next plugin.Next[*kmsg.OffsetFetchResponse],
	) (*kmsg.OffsetFetchResponse, error) {
		resp, err := next(ctx)
		if err == nil {
			resp.Groups[0].Topics[0].Partitions[0].Offset = reads.Add(1) % 10
		}
		return resp, err
	}))), start(t))
	p.source.Commit(t, "manual", "orders", 0, 0)
	status, err := with(p, p.target.Client, func(m *migrate.Migration) (*migrate.Status, error) { return m.Status(t.Context(), time.Nanosecond) })
	require.NoError(t, err)
	require.Equal(t, "active on source", status.Groups[0].State)
}

func TestGroupWithATopicThatIsLeftOut(t *testing.T) {
	p := orders(t)
	p.source.Create(t, "refunds", 1)
	p.source.Commit(t, "billing", "orders", 0, 4)
	p.source.Commit(t, "billing", "refunds", 0, 0)
	p.options.Selection.TopicPatterns = []string{"orders"}
	p.run()
	require.ErrorContains(t, p.status().Ready(migrate.StepConsumers), "not selected: refunds")
}

func TestFinishWithAnOffsetThatCannotBeCopied(t *testing.T) {
	p := orders(t)
	p.source.Commit(t, "billing", "orders", 0, 99)
	p.run()
	summary, err := p.finish()
	require.ErrorIs(t, err, migrate.ErrIncomplete)
	require.Contains(t, text(summary.Findings), "error: group billing: its offset 99 is beyond the end")
}

func TestFinishSeesASlowProducer(t *testing.T) {
	p := orders(t)
	p.run()
	// The ACLs are read once the copy has caught up.
	p.source.Client = p.source.NewClient(t, kgo.WithHooks(onRequest{kmsg.DescribeACLs, func() {
		p.source.NewClient(t).ProduceSync(t.Context(), migratetest.Numbered("orders", 0, 10, 1)...)
	}}))
	require.Contains(t, p.refusedFinish(), "the source is still receiving records")
}

type onRequest struct {
	key kmsg.Key
	do  func()
}

func (h onRequest) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == h.key.Int16() {
		h.do()
	}
}

func TestRepairedProblemsOfAFollowingRun(t *testing.T) {
	t.Parallel()
	refuse := always()
	p := ordersBetween(t, start(t), start(t, plugin.New("refuse", plugin.Around(func(ctx context.Context, _ handler.Call,
		req *kmsg.CreateTopicsRequest, next plugin.Next[*kmsg.CreateTopicsResponse],
	) (*kmsg.CreateTopicsResponse, error) {
		if refuse.Load() && req.Topics[0].Topic == "refused" {
			return &kmsg.CreateTopicsResponse{Topics: []kmsg.CreateTopicsResponseTopic{{Topic: "refused", ErrorCode: kerr.PolicyViolation.Code}}}, nil
		}
		return next(ctx)
	}))))
	p.source.Create(t, "refused", 1)
	p.target.Create(t, "orders", 1)
	p.target.Produce(t, migratetest.Numbered("orders", 0, 0, 1)...)
	wait, _ := p.follow()
	migratetest.Await(t, "the refusal", func() bool { return p.status().Topics[1].State == "blocked" })
	require.Contains(t, p.status().Topics[1].Detail, "the topic cannot be created: target: POLICY_VIOLATION")
	refuse.Store(false)
	p.target.Delete(t, "orders")
	migratetest.Await(t, "the repairs", func() bool { return p.status().Safe })
	p.mustFinish()
	require.NoError(t, wait())
}

func TestTargetTopicIsDeletedWhileItIsPrepared(t *testing.T) {
	p := orders(t)
	p.run()
	var once sync.Once
	admin := p.target.Admin
	p.source.Client = p.source.NewClient(t, kgo.WithHooks(onRequest{kmsg.ListOffsets, func() {
		once.Do(func() { _, _ = admin.DeleteTopic(t.Context(), "orders") })
	}}))
	require.Contains(t, p.fail(), "the topic orders was deleted")
	require.EqualValues(t, 10, p.run().Records)
}

func TestFinishRemovesConfigs(t *testing.T) {
	eachBackend(t, func(t *testing.T, target *migratetest.Side) {
		target.Create(t, "orders", 1, "segment.ms=777777")
		p := ordersBetween(t, start(t), target, "delete.retention.ms=5000", "min.compaction.lag.ms=7")
		p.run()
		altered, err := p.source.Admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "delete.retention.ms"}}, "orders")
		require.NoError(t, err)
		require.NoError(t, altered[0].Err)
		p.mustFinish()
		require.Equal(t, p.source.Configs(t, "orders"), target.Configs(t, "orders"))
	})
}
