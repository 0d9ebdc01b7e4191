package migration

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/plugin"
)

// promote has no client of the source.
func (p *pair) promote() (*migrate.Promotion, error) {
	m, err := migrate.New(nil, p.target.Client, p.options)
	require.NoError(p.t, err)
	defer m.Close()
	return m.Promote(p.t.Context())
}

func (p *pair) mustPromote() *migrate.Promotion {
	p.t.Helper()
	promotion, err := p.promote()
	require.NoError(p.t, err, "%+v", promotion)
	return promotion
}

// get requests a path of the following run's listener.
func (p *pair) get(path string) (code int, body string) {
	w := httptest.NewRecorder()
	p.progress.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return w.Code, w.Body.String()
}

func (p *pair) awaitReadiness(want int) {
	migratetest.Await(p.t, http.StatusText(want), func() bool { code, _ := p.get("/readyz"); return code == want })
}

func TestReplicaFollowsEverything(t *testing.T) {
	p := mirrored(t, gatewaytest.ACLs())
	ctx, admin := t.Context(), p.source.Admin
	p.source.Create(t, "old", 1)
	acls := func(principal string) *kadm.ACLBuilder {
		return kadm.NewACLs().Allow(principal).AllowHosts("*").Topics("shop.").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpRead)
	}
	_, err := admin.CreateACLs(ctx, acls("User:bob"))
	require.NoError(t, err)
	wait, _ := p.follow()
	p.awaitReadiness(http.StatusOK)

	p.source.Delete(t, "old")
	_, err = admin.DeleteACLs(ctx, acls("User:bob"))
	require.NoError(t, err)
	setQuota(t, p.source, "user", "", "producer_byte_rate", 1e7)
	p.source.Create(t, "refunds", 1)
	_, err = admin.UpdatePartitions(ctx, 2, "orders")
	require.NoError(t, err)
	require.NoError(t, p.source.NewClient(t).ProduceSync(ctx, append(migratetest.Numbered("orders", 1, 0, 5), migratetest.Numbered("refunds", 0, 0, 5)...)...).FirstErr())
	p.source.Commit(t, "billing", "orders", 1, 5)
	p.source.Trim(t, "orders", 0, 3)
	_, err = admin.CreateACLs(ctx, acls("User:alice"))
	require.NoError(t, err)
	setQuota(t, p.source, "user", "alice", "producer_byte_rate", 1e6)
	p.options.AcceptedKinds = []string{"acls"} // the target keeps bob's
	migratetest.Await(t, "the replica", func() bool {
		plan := p.plan()
		return plan.ACLs == 0 && plan.Quotas == 1 && p.status().Safe
	})
	setConfig(t, p.source, "retention.ms", "123456789") // the run stores the source's last state after it has set this
	migratetest.Await(t, "the config", func() bool { return p.target.Configs(t, "orders")["retention.ms"] == "123456789" })
	for before := p.progress.Verdict.Load(); p.progress.Verdict.Load() == before; {
		time.Sleep(time.Millisecond)
	}
	migratetest.RequireMirror(t, p.source, p.target, "orders", "billing")
	migratetest.RequireMirror(t, p.source, p.target, "refunds")
	_, metrics := p.get("/metrics")
	require.Contains(t, metrics, `kafka_gateway_migrate_lag_records{topic="orders"} 0`)
	require.Contains(t, metrics, `kafka_gateway_migrate_lag_seconds{topic="refunds"}`)
	require.NotContains(t, metrics, "Inf")
	found := text(p.status().Findings)
	require.Contains(t, found, "old: the source no longer has this topic")
	require.Contains(t, found, "does not have: ALLOW User:bob")

	p.options.Selection.TopicPatterns = []string{"orders"}
	promotion := p.mustPromote()
	require.NoError(t, wait(), "a service manager must not restart the run")
	require.Equal(t, "promoted", promotion.Topics[0].Action)
	require.False(t, promotion.Topics[0].Complete.IsZero())
	require.Zero(t, promotion.Quotas)
	require.True(t, p.isMirror("refunds"))

	p.options.Selection.TopicPatterns = nil
	promotion = p.mustPromote()
	require.Equal(t, migrate.PromotedTopic{Name: "old", Action: "promoted", Deleted: true, Complete: promotion.Topics[0].Complete, Commits: promotion.Topics[0].Commits}, promotion.Topics[0])
	require.Equal(t, "already promoted", promotion.Topics[1].Action)
	require.Contains(t, text(promotion.Findings), "does not have: ALLOW User:bob")
	require.Equal(t, 1, promotion.Quotas)
	require.Zero(t, p.plan().Quotas)
	require.Zero(t, p.mustPromote().Quotas)
}

// An application has committed its input offset, and the marker of its output is still missing.
func TestCommitWaitsForEveryMirror(t *testing.T) {
	p := mirrored(t)
	p.source.Create(t, "output", 1)
	producer := p.source.NewClient(t, kgo.TransactionalID("app"), kgo.TransactionTimeout(10*time.Minute))
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(t.Context(), migratetest.Numbered("output", 0, 0, 6)...).FirstErr())
	p.source.Commit(t, "billing", "orders", 0, 10)
	p.source.Trim(t, "orders", 0, 8)
	wait, stop := p.follow()
	for range 3 {
		before := p.progress.Verdict.Load()
		migratetest.Await(t, "a refresh", func() bool { return p.progress.Verdict.Load() != before })
	}
	require.EqualValues(t, 4, p.target.Committed(t, "billing", "orders", 0).At)
	require.Len(t, p.target.Read(t, "orders")[0], 6, "the application would need its input again")
	p.awaitReadiness(http.StatusServiceUnavailable)

	require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	migratetest.Await(t, "the commit", func() bool { return p.target.Committed(t, "billing", "orders", 0).At == 10 })
	require.Len(t, p.target.Read(t, "output")[0], 6)
	p.awaitReadiness(http.StatusOK)
	migratetest.RequireMirror(t, p.source, p.target, "orders", "billing")
	stop()
	require.NoError(t, wait())
}

func TestPromoteNamesARecreatedTopic(t *testing.T) {
	p := mirrored(t)
	p.source.Delete(t, "orders")
	p.source.Create(t, "orders", 1)
	require.Contains(t, p.fail(), "deleted and recreated")
	require.True(t, p.mustPromote().Topics[0].Deleted)
	require.Len(t, p.target.Read(t, "orders")[0], 10)
}

func TestRunThatEndsCopiesTheCommitsOfABusySource(t *testing.T) {
	p := sameOrders(t)
	p.source.Create(t, "live", 2)
	p.source.Commit(t, "billing", "orders", 0, 4)
	p.source.KeepProducing(t, "live")
	require.Equal(t, 1, p.run().Groups)
	require.EqualValues(t, 4, p.target.Committed(t, "billing", "orders", 0).At)
}

func TestPromoteEndsARunThatWaitsForTheSource(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	var refused atomic.Int64
	p := ordersBetween(t, start(t, plugin.New("outage", plugin.Around(func(ctx context.Context, _ handler.Call,
		_ *kmsg.ListOffsetsRequest, next plugin.Next[*kmsg.ListOffsetsResponse],
	) (*kmsg.ListOffsetsResponse, error) {
		if down.Load() {
			refused.Add(1)
			return nil, errors.New("outage")
		}
		return next(ctx)
	}))), startTarget(t)).same()
	wait, _ := p.follow()
	p.awaitReadiness(http.StatusOK)
	down.Store(true)
	migratetest.Await(t, "the outage", func() bool { return refused.Load() > 0 })

	p.target.Commit(t, "ahead", "orders", 0, 25)
	require.Contains(t, text(p.mustPromote().Findings), "its offset 25 was beyond the end of orders/0")
	require.NoError(t, wait())
	require.EqualValues(t, 10, p.target.Committed(t, "ahead", "orders", 0).At)
	p.target.Produce(t, migratetest.Numbered("orders", 0, 10, 5)...)
	p.target.Commit(t, "ahead", "orders", 0, 15)
	require.Empty(t, p.mustPromote().Findings)
	require.EqualValues(t, 15, p.target.Committed(t, "ahead", "orders", 0).At)
}

func TestReplicaRetriesAStoppedPartition(t *testing.T) {
	t.Parallel()
	broken := always()
	p := ordersBetween(t, start(t, whileOn(broken, "value 5", func(*plugin.Record) error { return errors.New("broken") })), startTarget(t)).same()
	p.options.Timeout = time.Second
	wait, stop := p.follow()
	migratetest.Await(t, "the error", func() bool { _, body := p.get("/readyz"); return strings.Contains(body, "orders/0: stopped") })
	broken.Store(false)
	p.awaitReadiness(http.StatusOK)
	migratetest.RequireMirror(t, p.source, p.target, "orders")
	stop()
	require.NoError(t, wait())
}

func TestStateTopicOfAReplicaIsTrimmed(t *testing.T) {
	p := mirrored(t)
	target, err := cluster.New(p.target.Client, cluster.Options{Timeout: migratetest.Patience})
	require.NoError(t, err)
	defer target.Close()
	metadata, err := target.Metadata(t.Context())
	require.NoError(t, err)
	for range 2 { // as long runs do
		log, err := state.Open(t.Context(), target, metadata.Topics[migrate.DefaultStateTopic])
		require.NoError(t, err)
		require.NoError(t, log.Claim(t.Context(), log.State.Claim))
		require.NoError(t, log.Append(t.Context(), &state.Problem{Subject: "a", Message: strings.Repeat("a", 2<<20)}, &state.Problem{Subject: "a"}))
		p.run()
	}
	starts, err := p.target.Admin.ListStartOffsets(t.Context(), migrate.DefaultStateTopic)
	require.NoError(t, err)
	start := starts[migrate.DefaultStateTopic][0].Offset
	require.Positive(t, start)
	p.source.Commit(t, "billing", "orders", 0, 7)
	require.Empty(t, p.run().Findings, "the offset of billing is known to be a copy")
	migratetest.RequireMirror(t, p.source, p.target, "orders", "billing")

	p.target.Trim(t, migrate.DefaultStateTopic, 0, -1)
	_, err = p.try()
	require.ErrorContains(t, err, "records of the state topic "+migrate.DefaultStateTopic+" were deleted")
}
