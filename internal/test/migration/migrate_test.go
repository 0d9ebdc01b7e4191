package migration

import (
	"bytes"
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/plugin"
)

// The shop goes to a backend, and from there to a third gateway.
func TestThereAndBack(t *testing.T) {
	eachBackend(t, func(t *testing.T, target *migratetest.Side) {
		p := newPair(t, start(t), target)
		migratetest.FillShop(t, p.source)
		require.Len(t, p.plan().Groups, len(migratetest.ShopGroups))
		topics, err := target.Admin.ListTopicsWithInternal(t.Context())
		require.NoError(t, err)
		require.Empty(t, topics, "plan changes nothing")
		require.False(t, p.status().Safe)

		summary := p.run()
		require.Empty(t, summary.Findings)
		require.Equal(t, len(migratetest.ShopGroups), summary.Groups)
		migratetest.RequireShop(t, p.source, target)
		p.requireExactMap("payments", 33)
		p.requireExactMap("prices", 60)
		require.Zero(t, p.run().Records)
		require.True(t, p.status().Safe)
		_, err = p.verify()
		require.NoError(t, err)
		require.Equal(t, "delete", target.Configs(t, "prices")["cleanup.policy"])
		require.Equal(t, "-1", target.Configs(t, "orders")["retention.ms"])

		summary, err = p.finish()
		require.NoError(t, err)
		require.ElementsMatch(t, migratetest.ShopTopics, summary.Finished)
		for _, topic := range migratetest.ShopTopics {
			require.Equal(t, p.source.Configs(t, topic), target.Configs(t, topic), topic)
		}

		back := newPair(t, target, start(t))
		require.Equal(t, len(migratetest.ShopTopics), back.run().Topics, "the state topic is not copied")
		migratetest.RequireShop(t, p.source, back.target)
	})
}

// More gaps than the offset map holds in memory.
func TestManyGaps(t *testing.T) {
	t.Parallel()
	p := newPair(t, start(t), start(t))
	p.source.Create(t, "sparse", 1)
	client := p.source.NewClient(t, kgo.TransactionalID("sparse"))
	for i := range 200 {
		require.NoError(t, client.BeginTransaction())
		require.NoError(t, client.ProduceSync(t.Context(), migratetest.Numbered("sparse", 0, 2*i, 2)...).FirstErr())
		require.NoError(t, client.EndTransaction(t.Context(), i%5 != 0))
		if i%70 == 0 {
			p.run()
		}
	}
	p.run()
	migratetest.RequireCopy(t, p.source, p.target, "sparse")
	p.requireExactMap("sparse", 600)
	verified, err := p.verify()
	require.NoError(t, err)
	require.EqualValues(t, 320, verified.Topics[0].Equal)
	require.ErrorContains(t, p.translate([]migrate.Translation{{Topic: "sparse", Source: 601}}), "has not reached offset 601")
}

func TestFollow(t *testing.T) {
	p := orders(t)
	wait, stop := p.follow()
	migratetest.Await(t, "the first topic", func() bool { return p.status().Safe })
	p.source.Create(t, "later", 2)
	stopProducing := p.source.KeepProducing(t, "later")
	grown, err := p.source.Admin.UpdatePartitions(t.Context(), 2, "orders")
	require.NoError(t, err)
	require.NoError(t, grown.Error())
	require.NoError(t, p.source.NewClient(t).ProduceSync(t.Context(), migratetest.Numbered("orders", 1, 0, 5)...).FirstErr())
	p.source.Commit(t, "billing", "orders", 1, 3)
	migratetest.Await(t, "the offset", func() bool { return p.target.Committed(t, "billing", "orders", 1).At == 3 })
	stopProducing()
	migratetest.Await(t, "the rest", func() bool { return p.status().Safe })
	stop()
	require.NoError(t, wait())
	migratetest.RequireCopy(t, p.source, p.target, "orders", "billing")
	migratetest.RequireCopy(t, p.source, p.target, "later")
}

func TestSecondRunStopsTheFirst(t *testing.T) {
	p := orders(t)
	p.source.Create(t, "live", 2)
	stopProducing := p.source.KeepProducing(t, "live")
	wait, _ := p.follow()
	migratetest.Await(t, "the first run", func() bool { return p.status().Topics[0].Records > 0 })
	p.run()
	require.ErrorIs(t, wait(), state.ErrSuperseded)
	stopProducing()
	p.run()
	migratetest.RequireCopy(t, p.source, p.target, "live")
}

func TestFinishEndsAFollowingRun(t *testing.T) {
	p := orders(t)
	wait, _ := p.follow()
	migratetest.Await(t, "the run", func() bool { return p.status().Safe })
	_, err := p.finish()
	require.NoError(t, err)
	require.NoError(t, wait())
}

// After a torn write, Iggy 0.8 stores the next batch twice, and the gateway skips the first copy.
func TestGapInTargetOffsets(t *testing.T) {
	t.Parallel()
	iggy := iggytest.StandIn(t, iggytest.At(iggytest.V08))
	p := newPair(t, start(t), start(t, gatewaytest.Iggy(iggy.Address(), "kafka")))
	p.source.Create(t, "orders", 1)
	p.source.Produce(t, migratetest.Numbered("orders", 0, 0, 10)...)
	p.run()
	iggy.Tear("kafka", "orders", 0)
	p.source.Produce(t, migratetest.Numbered("orders", 0, 10, 5)...)
	p.source.Commit(t, "billing", "orders", 0, 12)
	p.run()
	migratetest.RequireCopy(t, p.source, p.target, "orders", "billing")
	require.Greater(t, p.target.Committed(t, "billing", "orders", 0).At, int64(12))
	p.requireExactMap("orders", 15)
	_, err := p.verify()
	require.NoError(t, err)
}

func TestVerifyFindsChangesAndLosses(t *testing.T) {
	t.Parallel()
	p := newPair(t, start(t), start(t, plugin.New("mask", plugin.Filter{Topics: []string{"orders"}, Produce: func(_ context.Context, _ handler.Call, r *plugin.Record) error {
		r.Value = bytes.ReplaceAll(r.Value, []byte("4"), []byte("*"))
		return nil
	}})))
	p.source.Create(t, "orders", 1)
	p.source.Produce(t, migratetest.Numbered("orders", 0, 0, 10)...)
	p.run()
	p.target.Trim(t, "orders", 0, 1)
	verified, err := p.verify()
	require.ErrorIs(t, err, migrate.ErrDifferent)
	require.Equal(t, []string{
		"partition 0: the copy of source offset 0 is missing at target offset 0",
		"partition 0: source offset 4 and target offset 4 differ in their values",
	}, verified.Topics[0].Examples)
}

func TestOpenTransaction(t *testing.T) {
	p := orders(t)
	client := p.source.NewClient(t, kgo.TransactionalID("open"))
	require.NoError(t, client.BeginTransaction())
	require.NoError(t, client.ProduceSync(t.Context(), migratetest.Numbered("orders", 0, 10, 5)...).FirstErr())
	p.source.Commit(t, "uncommitted", "orders", 0, 12)
	summary, err := p.try()
	require.ErrorIs(t, err, migrate.ErrIncomplete)
	require.EqualValues(t, 10, summary.Records)
	require.Contains(t, text(summary.Findings), "error: orders/0: a transaction is open on the source, so the 5 offsets from 10 on cannot be read")
	verified, err := p.verify()
	require.ErrorIs(t, err, migrate.ErrDifferent)
	require.Contains(t, verified.Topics[0].Examples[0], "a transaction is open")
	require.Contains(t, text(summary.Findings), "has not reached its offset 12")
	require.EqualValues(t, -1, p.target.Committed(t, "uncommitted", "orders", 0).At)
	require.Equal(t, "a transaction is open on the source", p.status().Topics[0].Detail)
	summary, err = p.finish()
	require.ErrorIs(t, err, migrate.ErrIncomplete)
	require.Empty(t, summary.Finished)

	require.NoError(t, client.EndTransaction(t.Context(), kgo.TryCommit))
	require.Equal(t, "copying", p.status().Topics[0].State, "the transaction no longer counts")
	_, err = p.finish()
	require.NoError(t, err)
	migratetest.RequireCopy(t, p.source, p.target, "orders", "uncommitted")
}

func TestSourceDeletesBetweenRuns(t *testing.T) {
	p := orders(t)
	p.run()
	p.source.Produce(t, migratetest.Numbered("orders", 0, 10, 10)...)
	p.source.Trim(t, "orders", 0, 14)
	p.source.Commit(t, "billing", "orders", 0, 16)
	summary := p.run()
	require.Equal(t, "warning: orders/0: the source deleted 4 offsets before they were copied", text(summary.Findings))
	require.EqualValues(t, 4, p.status().Topics[0].DeletedBeforeCopy)
	require.EqualValues(t, 12, p.target.Committed(t, "billing", "orders", 0).At)
	verified, err := p.verify()
	require.NoError(t, err)
	require.Equal(t, migrate.VerifiedTopic{Name: "orders", Equal: 6, Removed: 10, Examples: []string{}}, verified.Topics[0])
}

func TestGroupsThatAreActiveOnTheTarget(t *testing.T) {
	p := orders(t)
	groups := []string{"joined", "committed", "rewound", "idle"}
	for _, offset := range []int64{1, 2} {
		for _, group := range groups {
			p.source.Commit(t, group, "orders", 0, offset)
		}
		p.run()
	}
	member := p.target.NewClient(t, kgo.ConsumerGroup("joined"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	require.Equal(t, "value 2", string(member.PollRecords(t.Context(), 1).Records()[0].Value))
	p.target.Commit(t, "committed", "orders", 0, 9)
	p.target.Commit(t, "rewound", "orders", 0, 1) // what an earlier run had committed
	for _, group := range groups {
		p.source.Commit(t, group, "orders", 0, 5)
	}
	require.Equal(t, 1, p.run().Groups)
	for i, want := range []int64{2, 9, 1, 5} {
		require.Equal(t, want, p.target.Committed(t, groups[i], "orders", 0).At, groups[i])
	}
	safe := map[string]bool{}
	for _, g := range p.status().Groups {
		safe[g.Name] = g.Safe
	}
	require.Equal(t, map[string]bool{"joined": false, "committed": true, "rewound": false, "idle": true}, safe)
}

func TestForeignWriter(t *testing.T) {
	p := orders(t)
	p.source.Create(t, "other", 1)
	p.run()
	p.target.Produce(t, migratetest.Numbered("orders", 0, 99, 1)...)
	p.source.Produce(t, append(migratetest.Numbered("orders", 0, 10, 5), migratetest.Numbered("other", 0, 0, 5)...)...)
	for range 2 {
		require.Equal(t, "error: orders/0: stopped: something else has written to the target, at offset 10", p.fail())
	}
	require.Len(t, p.target.Read(t, "orders")[0], 11)
	migratetest.RequireCopy(t, p.source, p.target, "other")
	require.Equal(t, "stopped", p.status().Topics[0].State)
	verified, err := p.verify()
	require.ErrorIs(t, err, migrate.ErrDifferent)
	require.EqualValues(t, 6, verified.Topics[0].Different)

	p.target.Delete(t, "orders")
	p.run()
	migratetest.RequireCopy(t, p.source, p.target, "orders")
}

func TestTargetTopicExists(t *testing.T) {
	p := orders(t)
	p.target.Create(t, "orders", 1, "cleanup.policy=compact")
	p.target.Produce(t, migratetest.Numbered("orders", 0, 0, 3)...)
	p.source.Commit(t, "billing", "orders", 0, 4)
	require.Equal(t, "blocked", p.plan().Topics[0].Action)
	require.Contains(t, p.fail(), "already holds data (3 offsets)")
	require.Equal(t, "compact", p.target.Configs(t, "orders")["cleanup.policy"])

	_, err := p.target.Admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: kadm.StringPtr("compact,delete")}}, "orders")
	require.NoError(t, err)
	p.target.Trim(t, "orders", 0, 3)
	require.Equal(t, "fill", p.plan().Topics[0].Action)
	p.run()
	migratetest.RequireCopy(t, p.source, p.target, "orders", "billing")
	require.EqualValues(t, 7, p.target.Committed(t, "billing", "orders", 0).At)
}

func TestSourceTopicIsRecreated(t *testing.T) {
	p := orders(t)
	p.run()
	p.source.Delete(t, "orders")
	require.Contains(t, text(p.run().Findings), "the source no longer has this topic")
	p.source.Create(t, "orders", 1)
	p.source.Produce(t, migratetest.Numbered("orders", 0, 50, 20)...)
	require.Contains(t, p.fail(), "deleted and recreated")
	require.Len(t, p.target.Read(t, "orders")[0], 10)
}

func TestRecordsAfterFinish(t *testing.T) {
	p := orders(t)
	_, err := p.finish()
	require.ErrorIs(t, err, migrate.ErrNotStarted)
	p.source.Create(t, "stamped", 1, "message.timestamp.type=LogAppendTime")
	p.run()
	_, err = p.finish()
	require.NoError(t, err)

	p.source.Produce(t, migratetest.Numbered("stamped", 0, 0, 5)...)
	require.Contains(t, text(p.run().Findings), "must be finished again")
	migratetest.RequireCopy(t, p.source, p.target, "stamped")
	_, err = p.finish()
	require.NoError(t, err)
	require.Equal(t, "LogAppendTime", p.target.Configs(t, "stamped")["message.timestamp.type"])

	p.target.Produce(t, migratetest.Numbered("orders", 0, 99, 1)...)
	require.Empty(t, p.run().Findings)
	require.True(t, p.status().Safe)
	verified, err := p.verify()
	require.NoError(t, err)
	require.EqualValues(t, 1, verified.Topics[0].Newer)
	p.source.Produce(t, migratetest.Numbered("orders", 0, 10, 2)...)
	require.Contains(t, p.fail(), "the source has received 2 offsets after finish, which cannot be copied")
}

// The source's retention comes from its defaults here, and the target's default would delete more.
func TestSourceDefaultsAreKept(t *testing.T) {
	p := orders(t)
	altered, err := p.source.Admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "log.retention.ms", Value: kadm.StringPtr("9999999999")}})
	require.NoError(t, err)
	require.NoError(t, altered[0].Err)
	require.Equal(t, map[string]string{"retention.ms": "9999999999"}, p.plan().Topics[0].Configs)
	p.run()
	_, err = p.finish()
	require.NoError(t, err)
	require.Equal(t, "9999999999", p.target.Configs(t, "orders")["retention.ms"])
}

func TestOversizedRecord(t *testing.T) {
	t.Parallel()
	p := newPair(t, start(t), start(t, gatewaytest.Config(func(c *app.Config) { c.Server.MaxFrameSize = 2 << 20 })))
	p.source.Create(t, "videos", 1, "max.message.bytes=4000000", "preallocate=true")
	records := migratetest.Numbered("videos", 0, 0, 3)
	records[1].Value = make([]byte, 3<<20)
	require.NoError(t, p.source.NewClient(t, kgo.ProducerBatchCompression(kgo.NoCompression())).ProduceSync(t.Context(), records...).FirstErr())
	require.Equal(t, "error: videos/0: 1 records exceed the target's limit of 2096128 bytes, the first at offset 1\n"+
		"warning: broker configs: socket.request.max.bytes is 104857600 on the source and 2097152 on the target; configure the target with max_frame_size: 104857600\n"+
		"warning: videos: stored, but without effect on the target: preallocate", text(p.planBeyondOffsets()))
	require.Contains(t, p.fail(), "source: the record at offset 1 takes")
	require.Len(t, p.target.Read(t, "videos")[0], 1)
	status := p.status().Topics[0]
	require.Equal(t, "stopped", status.State)
	require.Contains(t, status.Detail, "partition 0: the last run reported: source: the record at offset 1 takes")

	p.source.Trim(t, "videos", 0, 2)
	p.run()
	p.source.Produce(t, migratetest.Numbered("videos", 0, 3, 1)...)
	require.Equal(t, "copying", p.status().Topics[0].State, "the problem is withdrawn")
}

func TestSelection(t *testing.T) {
	p := orders(t)
	for _, topic := range []string{"shop.a", "shop.tmp", "__canary"} {
		p.source.Create(t, topic, 1)
	}
	p.source.Commit(t, "billing", "shop.a", 0, 0)
	p.source.Commit(t, "console-1", "shop.a", 0, 0)
	require.Contains(t, text(p.plan().Findings), "__canary: not copied")
	p.options.Selection = migrate.Selection{TopicPatterns: []string{"shop.*", "typo"}, ExcludeTopics: []string{"*.t*p"}, ExcludeGroups: []string{"console-*"}}
	summary := p.run()
	require.Equal(t, [2]int{1, 1}, [2]int{summary.Topics, summary.Groups})
	require.Equal(t, `warning: topics: "typo" matches no topic that can be copied`, text(summary.Findings))

	p.options.Selection = migrate.Selection{}
	status := p.status()
	require.True(t, status.Safe, "status covers what the runs have selected")
	require.Len(t, status.Topics, 1)
	require.Equal(t, 2, status.Unselected)

	p.options.Selection = migrate.Selection{ExcludeTopics: []string{"tpyo"}, GroupPatterns: []string{"billing", "nobody"}, ExcludeGroups: []string{"none*"}}
	summary = p.mustFinish()
	require.Equal(t, []string{"shop.a"}, summary.Finished, "an exclusion narrows what the runs have selected")
	for _, want := range []string{`the exclusion "tpyo" matches no topic`, `"nobody" matches no group`, `the exclusion "none*" matches no group`} {
		require.Contains(t, text(summary.Findings), want)
	}

	p.options.Selection = migrate.Selection{ExcludeTopics: []string{"*"}}
	require.False(t, p.status().Safe)
	require.Contains(t, text(p.plan().Findings), "no topic of the source is selected")
	_, err := p.verify()
	require.ErrorContains(t, err, "no topic of the source is selected")
}

func TestWrongSides(t *testing.T) {
	p := orders(t)
	_, err := newPair(t, p.source, p.source).try()
	require.ErrorContains(t, err, "the same cluster")
	p.run()
	other := newPair(t, start(t), p.target)
	_, err = other.try()
	require.ErrorContains(t, err, "belongs to a migration from cluster")
	other.options.StateTopic = "orders"
	_, err = other.try()
	require.ErrorContains(t, err, "not written by a migration")
	migratetest.RequireCopy(t, p.source, p.target, "orders")
}

func TestACLsQuotasAndUsers(t *testing.T) {
	p := orders(t, gatewaytest.ACLs())
	ctx, admin := t.Context(), p.source.Admin
	_, err := admin.CreateACLs(ctx, kadm.NewACLs().Allow("User:alice").Deny("User:bob").Topics("orders", "excluded").
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead))
	require.NoError(t, err)
	_, err = admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: kadm.StringPtr("alice")}, {Type: "client-id"}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e6}},
	}})
	require.NoError(t, err)
	_, err = admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}})
	require.NoError(t, err)
	p.options.Selection.ExcludeTopics = []string{"excluded"}

	plan := p.plan()
	require.Equal(t, [2]int{2, 1}, [2]int{plan.ACLs, plan.Quotas})
	require.Contains(t, text(plan.Findings), "create these users on the target: alice")
	summary := p.run()
	require.Equal(t, [2]int{2, 1}, [2]int{summary.ACLs, summary.Quotas})
	plan = p.plan()
	require.Zero(t, plan.ACLs+plan.Quotas)

	p.target = start(t, gatewaytest.ACLs())
	p.source.Produce(t, &kgo.Record{Topic: "orders", Value: make([]byte, 10_000)})
	p.rate = 1 // so that the run never catches up
	wait, stop := p.follow()
	migratetest.Await(t, "the ACLs of a following run", func() bool { return p.plan().ACLs == 0 })
	require.Equal(t, 1, p.plan().Quotas)
	stop()
	require.NoError(t, wait())

	p.target = start(t)
	p.options.SkipACLs = true // or the first run refuses
	p.run()
	p.options.SkipACLs = false
	require.Contains(t, text(p.run().Findings), "2 are not copied, because the target has no authorizer")
}
