package migration

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/plugin"
)

// The group's copied offset in the blocked topic must not count as one of its own.
func TestBlockedTopicDoesNotCostAnotherItsLastCommits(t *testing.T) {
	p := mirrored(t)
	p.source.Create(t, "old", 1)
	p.source.Commit(t, "billing", "old", 0, 0)
	p.run()
	p.source.Delete(t, "old")
	p.source.Create(t, "old", 1)
	p.source.Commit(t, "billing", "orders", 0, 7)

	summary, err := p.finish()
	require.ErrorIs(t, err, migrate.ErrIncomplete)
	require.Equal(t, []string{"orders"}, summary.Finished)
	require.EqualValues(t, 7, p.target.Committed(t, "billing", "orders", 0).At)
}

func TestTopicStaysAMirrorWhileAGroupIsBeyondItsEnd(t *testing.T) {
	p := mirrored(t)
	p.source.Create(t, "refunds", 1)
	p.run()
	member := p.target.NewClient(t, kgo.ConsumerGroup("ahead"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	require.NoError(t, member.PollFetches(t.Context()).Err())
	require.NoError(t, member.CommitRecords(t.Context(), &kgo.Record{Topic: "orders", Offset: 24, LeaderEpoch: -1}))

	promotion, err := p.promote()
	require.ErrorIs(t, err, migrate.ErrNotPromoted)
	require.Equal(t, [2]string{"failed", "promoted"}, [2]string{promotion.Topics[0].Action, promotion.Topics[1].Action})
	require.True(t, p.isMirror("orders"))

	member.Close()
	p.mustPromote()
	require.False(t, p.isMirror("orders"))
	require.EqualValues(t, 10, p.target.Committed(t, "ahead", "orders", 0).At)
}

// After the promotion, no run would give a deleted group its offsets back.
func TestAdviceForAGroupThatIsBehindInAPromotedTopic(t *testing.T) {
	p := mirrored(t)
	p.source.Commit(t, "billing", "orders", 0, 8)
	p.target.Commit(t, "billing", "orders", 0, 5)
	require.Contains(t, p.status().Groups[0].Detail, "delete it on the target")
	p.mustFinish()
	require.Contains(t, p.status().Groups[0].Detail, "reset it on the target")
}

func TestPromoteReportsTheCommits(t *testing.T) {
	p := sameOrders(t)
	p.source.Create(t, "refunds", 1)
	p.source.Commit(t, "billing", "orders", 0, 4)
	p.source.Commit(t, "audit", "refunds", 0, 0)
	before := time.Now().Truncate(time.Millisecond)
	p.run()
	p.target.Commit(t, "billing", "orders", 0, 6)
	p.run()
	after := time.Now()
	topics := p.mustPromote().Topics
	require.WithinRange(t, topics[0].Commits, before, after)
	require.Equal(t, []string{"billing"}, topics[0].LeftAlone)
	require.Empty(t, topics[1].LeftAlone)

	p.run()
	require.Equal(t, topics[0].Commits, p.mustPromote().Topics[0].Commits, "a promoted topic gets no more commits")
}

func TestPromoteEndsARunThatIsStarting(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	var refused atomic.Int64
	p := ordersBetween(t, start(t, plugin.New("outage", plugin.AroundAll(func(ctx context.Context, _ handler.Call,
		_ kmsg.Request, next plugin.Next[kmsg.Response],
	) (kmsg.Response, error) {
		if down.Load() {
			refused.Add(1)
			return nil, errors.New("outage")
		}
		return next(ctx)
	}))), startTarget(t)).same()
	p.source.Create(t, "refunds", 1)
	p.run()
	p.source.Client.Close() // so that only the run is refused
	down.Store(true)
	wait, _ := p.follow()
	migratetest.Await(t, "the outage", func() bool { return refused.Load() > 0 })
	p.options.Selection.TopicPatterns = []string{"orders"}
	p.mustPromote()
	require.NoError(t, wait())

	p.options.Selection.TopicPatterns, p.options.Timeout = nil, time.Second
	wait, _ = p.follow()
	require.ErrorAs(t, wait(), new(*cluster.TimeoutError), "a later run waits, because a mirror is left")
	p.options.Timeout = migratetest.Patience
	p.mustPromote()
	wait, _ = p.follow()
	require.NoError(t, wait())
}

func TestStateForgetsAGroupThatNeitherSideHas(t *testing.T) {
	p := mirrored(t)
	ctx := t.Context()
	remembered := func() []string {
		target, err := cluster.New(p.target.Client, cluster.Options{Timeout: migratetest.Patience})
		require.NoError(t, err)
		defer target.Close()
		metadata, err := target.Metadata(ctx)
		require.NoError(t, err)
		log, err := state.Open(ctx, target, metadata.Topics[migrate.DefaultStateTopic])
		require.NoError(t, err)
		return slices.Sorted(maps.Keys(log.State.EntriesToForgetGroups()))
	}
	remove := func(side *migratetest.Side, groups ...string) {
		deleted, err := side.Admin.DeleteGroups(ctx, groups...)
		require.NoError(t, errors.Join(err, deleted.Error()))
	}
	p.source.Commit(t, "job", "orders", 0, 2)
	altered, err := p.source.Admin.AlterShareGroupOffsets(ctx, "workers", kadm.Offsets{"orders": {0: {Topic: "orders", At: 3}}})
	require.NoError(t, errors.Join(err, altered.Error()))
	p.run()
	remove(p.source, "billing", "job", "workers")
	remove(p.target, "job")
	require.Regexp(t, "^.*group billing for orders; .* only adds\n.*group workers for orders; .* only adds$", text(p.run().Findings))
	require.Equal(t, []string{"billing", "workers"}, remembered())

	p.source.Commit(t, "billing", "orders", 0, 9)
	remove(p.target, "workers")
	require.Empty(t, p.run().Findings, "the offset of billing is known to be a copy")
	require.Equal(t, []string{"billing"}, remembered())
	migratetest.RequireMirror(t, p.source, p.target, "orders", "billing")
}
