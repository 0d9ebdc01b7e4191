package migration

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
)

func denyWrite(t *testing.T, side *migratetest.Side, user string) {
	denial := kadm.NewACLs().Deny("User:" + user).Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite)
	_, err := side.Admin.CreateACLs(t.Context(), denial)
	require.NoError(t, err)
}

func writeDenials(t *testing.T, side *migratetest.Side) (principals []string) {
	acls, err := side.Admin.DescribeACLs(t.Context(), kadm.NewACLs().Deny().DenyHosts().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations())
	require.NoError(t, err)
	for _, a := range acls[0].Described {
		principals = append(principals, a.Principal)
	}
	return principals
}

func TestFirstRunRefusesAnOpenTarget(t *testing.T) {
	t.Parallel()
	p := ordersBetween(t, start(t, gatewaytest.ACLs()), start(t))
	grant(t, p.source, "payroll")
	require.Contains(t, text(p.plan().Findings), "error: ACLs: the source has ACLs, but the target has no authorizer")
	_, err := p.try()
	require.ErrorContains(t, err, "every client could read the copies")
	p.options.SkipACLs = true
	p.run()
}

func TestFinishRemembersTheSkips(t *testing.T) {
	p := orders(t, gatewaytest.ACLs())
	grant(t, p.source, "former")
	setQuota(t, p.source, "user", "former", "producer_byte_rate", 1)
	p.options.SkipACLs, p.options.SkipQuotas = true, true
	p.run()
	p.options.SkipACLs, p.options.SkipQuotas = false, false
	p.mustFinish()
	require.Empty(t, access(t, p.target))
}

func TestRevokedACLNeedsADecision(t *testing.T) {
	p := orders(t, gatewaytest.ACLs())
	grant(t, p.source, "contractor")
	grant(t, p.target, "auditor")
	p.run()
	revoke(t, p.source, "contractor")
	require.False(t, p.status().Safe)
	_, err := p.finish()
	require.ErrorContains(t, err, "has revoked ALLOW User:contractor")
	require.Equal(t, "User:auditor, User:contractor", access(t, p.target))
	revoke(t, p.target, "contractor")
	p.mustFinish()
}

func TestNewDenialIsHeldBack(t *testing.T) {
	p := orders(t, gatewaytest.ACLs())
	denyWrite(t, p.source, "intern")
	p.run()
	denyWrite(t, p.source, "shop")
	p.run()
	_, err := p.finish()
	require.ErrorContains(t, err, "has gained DENY User:shop")
	p.options.AcceptedKinds = []string{"acls"}
	p.mustFinish()
	require.Equal(t, []string{"User:intern"}, writeDenials(t, p.target))
}

func TestReplicaHoldsBackANewDenialUntilItIsDecided(t *testing.T) {
	p := mirrored(t, gatewaytest.ACLs())
	stop := p.inside().following()
	denyWrite(t, p.source, "shop")
	p.awaitDifferences(1)
	stop()
	require.Empty(t, writeDenials(t, p.target))
	p.options.Gateway = nil
	_, err := p.promote()
	require.ErrorContains(t, err, "has gained DENY User:shop")
	denyWrite(t, p.target, "shop")
	p.mustPromote()
}

func TestPromoteNamesTheWayPastAHeldBackDenial(t *testing.T) {
	p := mirrored(t, gatewaytest.ACLs())
	denyWrite(t, p.source, "shop")
	require.Contains(t, text(p.run().Findings), "finish and promote refuse unless")
	_, err := p.promote()
	require.ErrorContains(t, err, "nothing is promoted; to fail over at once, repeat this command with --accept acls")
	p.options.AcceptedKinds = []string{"acls"}
	p.mustPromote()
	require.Empty(t, writeDenials(t, p.target))
	p.options.AcceptedKinds = nil
	p.mustPromote() // the decision is stored
}

func TestHiddenTopicsNeedASelection(t *testing.T) {
	p := orders(t, gatewaytest.Config(func(c *app.Config) { c.Authorization.Authorizer, c.Authorization.AllowIfNoACL = "acls", true }))
	p.source.Create(t, "salaries", 1)
	onlyPayroll := kadm.NewACLs().Allow("User:payroll").Topics("salaries").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)
	_, err := p.source.Admin.CreateACLs(t.Context(), onlyPayroll)
	require.NoError(t, err)
	_, err = p.try()
	require.ErrorContains(t, err, "the source may hide topics")
	require.Contains(t, text(p.status().Findings), "error: topics: the source may hide topics")
	p.options.Selection = migrate.Selection{TopicPatterns: []string{"orders"}}
	p.run()
	p.options.Selection = migrate.Selection{}
	require.True(t, p.status().Safe)
}

func TestHiddenGroupsNeedASelection(t *testing.T) {
	p := guardedOrders(t)
	p.source.Commit(t, "payroll", "orders", 0, 1)
	deny(t, p.source, func(b *kadm.ACLBuilder) *kadm.ACLBuilder { return b.Groups("payroll") }, kadm.OpAll)
	require.Contains(t, p.fail(), "group payroll: its offsets cannot be read", "DESCRIBE on the cluster reveals the group")

	deny(t, p.source, func(b *kadm.ACLBuilder) *kadm.ACLBuilder { return b.Topics("__consumer_offsets") }, kadm.OpAll)
	deny(t, p.source, (*kadm.ACLBuilder).Clusters, kadm.OpDescribe)
	p.options.Selection = migrate.Selection{TopicPatterns: []string{"orders"}}
	const refusal = "the source may hide groups"
	require.Contains(t, text(p.plan().Findings), "error: groups: "+refusal)
	status := p.status()
	require.False(t, status.Safe)
	require.Contains(t, text(status.Findings), "error: groups: "+refusal)
	_, err := p.finish()
	require.ErrorContains(t, err, refusal)

	p.options.Selection.GroupPatterns = []string{"billing"}
	p.run()
	p.options.Selection = migrate.Selection{}
	require.NotContains(t, text(p.status().Findings), refusal)
}

func TestFinishKeepsBackfilledRecordsThatLeaveIggy(t *testing.T) {
	t.Parallel()
	for _, mode := range []migrate.Offsets{migrate.Same, migrate.Translated} {
		p := newPair(t, start(t, onIggy(t)), start(t))
		p.options.Offsets = mode
		p.source.Create(t, "orders", 1, "retention.ms=86400000")
		p.source.Produce(t, &kgo.Record{Topic: "orders", Timestamp: time.Now().AddDate(0, -1, 0)}, &kgo.Record{Topic: "orders"})
		p.source.Commit(t, "billing", "orders", 0, 0)
		p.run()
		summary, err := p.finish()
		require.ErrorIs(t, err, migrate.ErrIncomplete, mode)
		require.Contains(t, text(summary.Findings), "a group has yet to read", mode)
		p.source.Commit(t, "billing", "orders", 0, 1)
		p.mustFinish()
	}
}

func TestNativeTopicRefusesAcksAllAndThePlanNamesIt(t *testing.T) {
	t.Parallel()
	// A topic of a cluster is durable only with fsync, and one of another deployment counts as a native client's.
	cluster := iggytest.FakeClusterAt(t, iggytest.V09)
	other := gatewaytest.Config(func(c *app.Config) { c.Iggy.InternalStream, c.Iggy.Durability = "other", "write" })
	_, err := start(t, gatewaytest.Iggy(cluster.Storage.Address(), "kafka"), other).Admin.CreateTopic(t.Context(), 1, 1, nil, "orders")
	require.NoError(t, err)
	p := ordersBetween(t, start(t), start(t, gatewaytest.Iggy(cluster.Address(), "kafka")))
	require.Contains(t, text(p.plan().Findings), "error: orders: on the target, acks=all is refused")
	require.ErrorIs(t, p.target.Client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(), kerr.InvalidRequiredAcks)
	acksOne := p.target.NewClient(t, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	require.NoError(t, acksOne.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
}
