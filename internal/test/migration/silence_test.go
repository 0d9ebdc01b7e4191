package migration

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/plugin"
)

// This file has faults that must not leave a copy wrong, or stopped, while its signals are green.

// editing changes a gateway's responses of one kind.
func editing[T any, Req handler.Req[T, Resp], Resp kmsg.Response](name string, edit func(Req, Resp)) gatewaytest.Option {
	return plugin.New(name, plugin.Around(func(ctx context.Context, _ handler.Call, req Req, next plugin.Next[Resp]) (Resp, error) {
		resp, err := next(ctx)
		if err == nil {
			edit(req, resp)
		}
		return resp, err
	}))
}

// awaitText waits until a path of the following run's listener has a text.
func (p *pair) awaitText(path, want string) {
	p.t.Helper()
	migratetest.Await(p.t, want, func() bool { _, body := p.get(path); return strings.Contains(body, want) })
}

func (p *pair) awaitCommit(group string, offset int64) {
	p.t.Helper()
	migratetest.Await(p.t, "the commit", func() bool { return p.target.Committed(p.t, group, "orders", 0).At == offset })
}

// following starts a run that follows, and returns once it is healthy.
func (p *pair) following() (stop func()) {
	p.progress.Verdict.Store(nil)
	wait, cancel := p.follow()
	p.awaitReadiness(http.StatusOK)
	return func() { cancel(); _ = wait() }
}

// restarted makes a gateway behave as in its next leader epoch, with the previous one ending at an offset.
func restarted(on *atomic.Bool, epochEnd int64) []gatewaytest.Option {
	return []gatewaytest.Option{
		plugin.New("fence", plugin.Around(func(ctx context.Context, _ handler.Call, req *kmsg.FetchRequest, next plugin.Next[*kmsg.FetchResponse]) (*kmsg.FetchResponse, error) {
			for _, topic := range req.Topics {
				if p := &topic.Partitions[0]; on.Load() && p.CurrentLeaderEpoch >= 0 {
					p.CurrentLeaderEpoch ^= 1 // the gateway's own epoch is 0
				}
			}
			return next(ctx)
		})),
		editing("epoch", func(_ *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse) {
			for _, topic := range resp.Topics {
				if on.Load() {
					topic.Partitions[0].LeaderEpoch++
				}
			}
		}),
		editing("end", func(_ *kmsg.OffsetForLeaderEpochRequest, resp *kmsg.OffsetForLeaderEpochResponse) {
			resp.Topics[0].Partitions[0].EndOffset = epochEnd
		}),
	}
}

// No fetch fails, and the last copied records look the same. Only the leader epoch tells.
func TestSourceRestartsWhileTheRunListsGroups(t *testing.T) {
	t.Parallel()
	for name, epochEnd := range map[string]int64{"without its tail": 7, "whole": 10} {
		t.Run(name, func(t *testing.T) {
			var on atomic.Bool
			d := newDelay()
			source := start(t, append(restarted(&on, epochEnd), plugin.New("delay", plugin.Around(holdBack[*kmsg.ListGroupsRequest, *kmsg.ListGroupsResponse](d))))...)
			p := ordersBetween(t, source, startTarget(t)).same()
			defer p.following()()
			d.armed.Store(true)
			<-d.arrived
			on.Store(true)
			p.source.Produce(t, migratetest.Numbered("orders", 0, 10, 5)...)
			close(d.released)
			if epochEnd == 10 {
				migratetest.Await(t, "the records", func() bool { return p.status().Safe })
				return
			}
			p.awaitText("/readyz", "orders/0: stopped: the source has lost records: offset 7")
			require.Len(t, p.target.Read(t, "orders")[0], 10)
			migratetest.Await(t, "the stored stop", func() bool { return p.status().Topics[0].State == "stopped" })
		})
	}
}

// The commits are read after the topics, so they can be those of a topic that the snapshot lacks.
func TestTopicIsCreatedWhileGroupsAreListed(t *testing.T) {
	t.Parallel()
	d := newDelay()
	source := start(t, plugin.New("delay", plugin.Around(holdBack[*kmsg.ListGroupsRequest, *kmsg.ListGroupsResponse](d))),
		gatewaytest.Config(func(c *app.Config) { c.Groups.Coordinator = "durable" }))
	p := ordersBetween(t, source, startTarget(t)).same()
	p.run()
	require.True(t, p.status().Safe)
	d.armed.Store(true)
	safe := make(chan bool)
	go func() {
		defer close(safe)
		safe <- p.status().Safe
	}()
	<-d.arrived
	p.source.Create(t, "prices", 1)
	p.source.Commit(t, "reports", "prices", 0, 0)
	close(d.released)
	require.False(t, <-safe)
}

// deny returns a function that lifts the denial.
func deny(t *testing.T, side *migratetest.Side, resource func(*kadm.ACLBuilder) *kadm.ACLBuilder, op kadm.ACLOperation) (lift func()) {
	acls := resource(kadm.NewACLs().Deny("User:*").DenyHosts("*").Operations(op)).ResourcePatternType(kadm.ACLPatternLiteral)
	_, err := side.Admin.CreateACLs(t.Context(), acls)
	require.NoError(t, err)
	return func() {
		_, err := side.Admin.DeleteACLs(t.Context(), acls)
		require.NoError(t, err)
	}
}

func guardedOrders(t *testing.T) *pair {
	t.Parallel()
	source := start(t, gatewaytest.Config(func(c *app.Config) {
		c.Authorization.Authorizer, c.Authorization.AllowIfNoACL, c.Groups.Coordinator = "acls", true, "durable"
	}))
	p := ordersBetween(t, source, startTarget(t)).same()
	p.options.SkipACLs, p.options.SkipQuotas = true, true
	p.source.Commit(t, "billing", "orders", 0, 4)
	return p
}

func TestStatusNamesTheGroupOfAHiddenTopic(t *testing.T) {
	p := guardedOrders(t)
	p.run()
	deny(t, p.source, func(b *kadm.ACLBuilder) *kadm.ACLBuilder { return b.Topics("orders") }, kadm.OpAll)
	groups := p.status().Groups
	require.Len(t, groups, 1)
	require.False(t, groups[0].Safe)
	require.Equal(t, "the source hides any offsets that it has for orders", groups[0].Detail)
}

func TestTopicThatMayNotBeDescribedIsUnknown(t *testing.T) {
	p := guardedOrders(t)
	p.source.Create(t, "old", 1)
	defer p.following()()
	lift := deny(t, p.source, func(b *kadm.ACLBuilder) *kadm.ACLBuilder { return b.Topics("old") }, kadm.OpAll)
	p.awaitText("/readyz", "old: the source does not say whether it has this topic")
	p.awaitText("/metrics", "migrate_unknown_topics 1")
	status := p.status()
	require.Equal(t, "unknown", status.Topics[0].State)
	require.False(t, status.Safe || status.Groups[0].Safe)

	lift()
	p.source.Delete(t, "old")
	p.awaitText("/metrics", "migrate_vanished_topics 1")
	p.awaitReadiness(http.StatusOK)
}

func TestSourceThatHidesAllTopicsIsAnError(t *testing.T) {
	p := guardedOrders(t)
	deny(t, p.source, func(b *kadm.ACLBuilder) *kadm.ACLBuilder { return b.Topics("*") }, kadm.OpAll)
	_, err := p.try()
	require.ErrorContains(t, err, "the source may hide topics")
	require.Contains(t, text(p.status().Findings), "error: topics: the source shows none")
}

func TestGroupThatIsNoLongerListedIsUnknown(t *testing.T) {
	p := guardedOrders(t)
	p.options.Selection.GroupPatterns = []string{"*"} // or finish would refuse as a whole
	p.run()
	deny(t, p.source, func(b *kadm.ACLBuilder) *kadm.ACLBuilder { return b.Topics("__consumer_offsets") }, kadm.OpAll)
	deny(t, p.source, func(b *kadm.ACLBuilder) *kadm.ACLBuilder { return b.Groups("billing") }, kadm.OpAll)
	deny(t, p.source, (*kadm.ACLBuilder).Clusters, kadm.OpDescribe)
	require.Equal(t, "unknown", p.status().Groups[0].State)
	require.Contains(t, p.refusedFinish(), "group billing: its offsets cannot be read")
}

func TestOfflinePartitionHoldsOnlyCommits(t *testing.T) {
	t.Parallel()
	var on atomic.Bool
	p := ordersBetween(t, start(t, editing("offline", func(_ *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse) {
		for _, topic := range resp.Topics {
			if on.Load() && topic.Topic == "scratch" {
				topic.Partitions[0].ErrorCode = kerr.LeaderNotAvailable.Code
			}
		}
	})), startTarget(t)).same()
	p.source.Create(t, "scratch", 1)
	defer p.following()()
	on.Store(true)
	p.source.Commit(t, "billing", "orders", 0, 4)
	p.source.Produce(t, migratetest.Numbered("orders", 0, 10, 5)...)
	migratetest.Await(t, "the report", func() bool {
		return strings.Contains(text(p.progress.Verdict.Load().Findings), "held back until the copy of scratch/0")
	})
	migratetest.Await(t, "the other topic", func() bool { return len(p.target.Read(t, "orders")[0]) == 15 })
	require.EqualValues(t, -1, p.target.Committed(t, "billing", "orders", 0).At)
	on.Store(false)
	p.awaitCommit("billing", 4)
}

func TestRecreatedTopicDoesNotHoldCommits(t *testing.T) {
	p := mirrored(t)
	p.source.Create(t, "old", 1)
	p.run()
	p.source.Delete(t, "old")
	p.source.Create(t, "old", 1)
	p.source.Produce(t, migratetest.Numbered("old", 0, 0, 5)...)
	p.source.Commit(t, "billing", "orders", 0, 7)
	require.Contains(t, p.fail(), "old: the source topic was deleted and recreated")
	require.EqualValues(t, 7, p.target.Committed(t, "billing", "orders", 0).At)
}

// A power failure brings back a commit that is older than any that the state remembers.
func TestTargetLosesCommits(t *testing.T) {
	p := mirrored(t)
	p.source.Produce(t, migratetest.Numbered("orders", 0, 10, 20)...)
	stop := p.following()
	for offset := int64(5); offset < 20; offset++ {
		p.source.Commit(t, "billing", "orders", 0, offset)
		p.awaitCommit("billing", offset)
	}
	stop()
	p.target.Commit(t, "billing", "orders", 0, 4)
	require.Empty(t, p.run().Findings)
	migratetest.RequireMirror(t, p.source, p.target, "orders", "billing")

	// Without a restart of the target, the same change is an operator's reset.
	stop = p.following()
	p.target.Commit(t, "billing", "orders", 0, 2)
	p.awaitText("/metrics", "migrate_skipped_groups 1")
	for before := p.progress.Verdict.Load(); p.progress.Verdict.Load() == before; { // the run has stored it
		p.awaitCommit("billing", 2)
	}
	stop()
	require.Contains(t, text(p.run().Findings), "it is active on the target")
	require.EqualValues(t, 2, p.target.Committed(t, "billing", "orders", 0).At)
}

func TestPromoteReportsLostCommits(t *testing.T) {
	p := mirrored(t)
	p.target.Commit(t, "billing", "orders", 0, 1)
	promotion := p.mustPromote()
	require.Contains(t, text(promotion.Findings), "no longer has the offset 4 that was copied for the group billing")
	require.Zero(t, promotion.Topics[0].Commits)
	require.Zero(t, p.mustPromote().Topics[0].Commits)
}

func TestCommitMarkersMakeNothingStale(t *testing.T) {
	t.Parallel()
	p := ordersBetween(t, start(t), startTarget(t), "cleanup.policy=compact", "delete.retention.ms=1").same()
	p.run()
	producer := p.source.NewClient(t, kgo.TransactionalID("app"))
	for i, commit := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(t.Context(), migratetest.Numbered("orders", 0, 10+i, 1)...).FirstErr())
		require.NoError(t, producer.EndTransaction(t.Context(), commit))
	}
	require.Empty(t, p.run().Findings)
	require.Equal(t, "copied", p.status().Topics[0].State)
}

// A source that loses a commit marker aborts a record that was copied, and that need not be the last.
// It looks like compaction, but compaction leaves a later record of the same key.
func TestCompactedSourceLacksARecordBeforeTheLast(t *testing.T) {
	t.Parallel()
	for missing, safe := range map[string]bool{"value 0": true, "value 1": false} {
		var gone atomic.Bool
		p := newPair(t, start(t, plugin.New("lose", plugin.Filter{Topics: []string{"orders"}, Fetch: func(_ context.Context, _ handler.Call, r *plugin.Record) error {
			if gone.Load() && string(r.Value) == missing {
				return hide(r)
			}
			return nil
		}})), startTarget(t)).same()
		p.source.Create(t, "orders", 1, "cleanup.policy=compact")
		p.source.Produce(t, migratetest.Numbered("orders", 0, 0, 3)...)
		p.source.Produce(t, &kgo.Record{Topic: "orders", Key: []byte("key 0"), Value: []byte("later")})
		p.run()
		gone.Store(true)
		require.Equal(t, safe, p.status().Safe, missing)
	}
}

func TestStaleTopicHealsWhenItsKeysAreWrittenAgain(t *testing.T) {
	t.Parallel()
	var compacted atomic.Bool
	p := newPair(t, start(t, plugin.New("compact", plugin.Filter{Topics: []string{"orders"}, Fetch: func(_ context.Context, _ handler.Call, r *plugin.Record) error {
		if compacted.Load() && (r.Value == nil || string(r.Value) == "value 0") {
			return hide(r)
		}
		return nil
	}})), startTarget(t)).same()
	p.source.Create(t, "orders", 1, "cleanup.policy=compact")
	p.source.Produce(t, migratetest.Numbered("orders", 0, 0, 3)...)
	p.run()
	p.source.Produce(t, &kgo.Record{Topic: "orders", Key: []byte("key 0")}, migratetest.Numbered("orders", 0, 3, 1)[0])
	compacted.Store(true)
	wait, stop := p.follow()
	p.awaitText("/metrics", "migrate_stale_topics 1")
	p.awaitText("/readyz", "may keep keys")
	stop()
	require.ErrorIs(t, wait(), migrate.ErrIncomplete)
	p.source.Produce(t, migratetest.Numbered("orders", 0, 7, 1)...)
	require.Equal(t, []string{"orders"}, p.mustFinish().Finished)
}

// Kafka 3.6 and 3.7 give a read from tiered storage only the fetch's wait time.
func TestFetchesLeaveTimeForTieredStorage(t *testing.T) {
	t.Parallel()
	var fetches, hasty atomic.Int64
	p := ordersBetween(t, start(t, editing("tiered", func(req *kmsg.FetchRequest, _ *kmsg.FetchResponse) {
		if fetches.Add(1); req.MaxWaitMillis < 5000 || req.MinBytes > 0 {
			hasty.Add(1)
		}
	})), startTarget(t)).same()
	p.run()
	require.Positive(t, fetches.Load())
	require.Zero(t, hasty.Load())
}

func TestSourceWithoutTimestampLimits(t *testing.T) {
	t.Parallel()
	for _, limit := range []string{"9223372036854775807", "7200000"} {
		p := ordersBetween(t, start(t, editing("kafka35", func(_ *kmsg.DescribeConfigsRequest, resp *kmsg.DescribeConfigsResponse) {
			for i := range resp.Resources {
				r := &resp.Resources[i]
				r.Configs = append(slices.DeleteFunc(r.Configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool { return strings.HasSuffix(c.Name, ".max.ms") }),
					kmsg.DescribeConfigsResponseResourceConfig{Name: "message.timestamp.difference.max.ms", Value: &limit, Source: kmsg.ConfigSourceDefaultConfig})
			}
		})), startTarget(t)).same()
		p.run()
		p.mustFinish()
		configs := p.target.Configs(t, "orders")
		require.Equal(t, [2]string{limit, limit}, [2]string{configs["message.timestamp.before.max.ms"], configs["message.timestamp.after.max.ms"]})
	}
}
