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
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/plugin"
)

func TestPlanNamesMissingPermissions(t *testing.T) {
	p := orders(t, gatewaytest.Config(func(c *app.Config) { c.Authorization.Authorizer, c.Authorization.AllowIfNoACL = "acls", true }))
	p.source.Create(t, "refunds", 1)
	p.source.Commit(t, "billing", "refunds", 0, 0)
	setQuota(t, p.source, "user", "alice", "producer_byte_rate", 1e6)
	deny := func(side *migratetest.Side, resource func(*kadm.ACLBuilder) *kadm.ACLBuilder, ops ...kadm.ACLOperation) {
		for _, acls := range []*kadm.ACLBuilder{kadm.NewACLs().Allow("User:*").Operations(kadm.OpAll), kadm.NewACLs().Deny("User:*").Operations(ops...)} {
			_, err := side.Admin.CreateACLs(t.Context(), resource(acls).ResourcePatternType(kadm.ACLPatternLiteral))
			require.NoError(t, err)
		}
	}
	deny(p.source, func(b *kadm.ACLBuilder) *kadm.ACLBuilder { return b.Topics("orders") }, kadm.OpRead)
	deny(p.target, func(b *kadm.ACLBuilder) *kadm.ACLBuilder { return b.Topics("refunds") }, kadm.OpWrite, kadm.OpAlterConfigs, kadm.OpCreate)
	deny(p.target, func(b *kadm.ACLBuilder) *kadm.ACLBuilder { return b.Groups("billing") }, kadm.OpRead)
	deny(p.target, (*kadm.ACLBuilder).Clusters, kadm.OpCreate, kadm.OpAlterConfigs, kadm.OpAlter)
	p.source.Create(t, "secrets", 1)
	deny(p.source, func(b *kadm.ACLBuilder) *kadm.ACLBuilder { return b.Topics("secrets") }, kadm.OpAll)
	p.options.Selection.Topics = []string{"orders", "refunds", "secrets", "typo"}
	plan := p.plan()
	require.NotContains(t, text(plan.Findings), "error: typo")
	for _, want := range []string{
		"error: secrets: missing permissions on the source: DESCRIBE\n",
		"error: orders: missing permissions on the source: READ\n",
		"error: refunds: missing permissions on the target: WRITE, ALTER_CONFIGS, CREATE\n",
		"error: group billing: missing permissions on the target: READ\n",
		"error: cluster: missing permissions on the target: ALTER\n",
		"is not copied: missing permission ALTER_CONFIGS on the cluster",
	} {
		require.Contains(t, text(plan.Findings)+"\n", want)
	}
	require.Equal(t, "blocked", plan.Topics[0].Action)
}

func TestPlanPredictsTheRefusalOfAFilter(t *testing.T) {
	t.Parallel()
	pass := func(context.Context, handler.Call, *plugin.Record) error { return nil }
	p := ordersBetween(t, start(t), start(t, plugin.New("checks", plugin.Filter{Topics: []string{"orders"}, Produce: pass})))
	p.source.Create(t, "refunds", 1)
	require.False(t, migrate.HasErrors(p.plan().Findings), "produced records pass the filter")
	p.same()
	for _, other := range []string{"create", "resume"} {
		plan := p.plan()
		require.Regexp(t, "error: orders: the target will refuse the records: .*of checks;.*mirror.exempt_plugins", text(plan.Findings))
		require.Equal(t, []string{"blocked", other}, []string{plan.Topics[0].Action, plan.Topics[1].Action})
		require.Contains(t, p.fail(), "mirror.exempt_plugins")
	}
}

func TestPlanEstimatesTheSizeOnTheTarget(t *testing.T) {
	t.Parallel()
	source := start(t)
	source.Create(t, "logs", 3)
	for partition, count := range []int{2000, 0, 500} {
		records := migratetest.Numbered("logs", int32(partition), 0, count)
		for _, r := range records {
			r.Value = bytes.Repeat([]byte("line "), 200*(1+partition))
		}
		require.NoError(t, source.NewClient(t, kgo.ProducerBatchCompression(kgo.ZstdCompression())).ProduceSync(t.Context(), records...).FirstErr())
	}
	p := newPair(t, source, start(t))
	require.Less(t, p.plan().Topics[0].TargetBytes, int64(100_000), "the embedded store keeps the codec")

	p.target = start(t, onIggy(t))
	require.InEpsilon(t, 2000*1120+500*3120, p.plan().Topics[0].TargetBytes, 0.05)
	p.run()
	require.Zero(t, p.plan().Topics[0].TargetBytes)
}
