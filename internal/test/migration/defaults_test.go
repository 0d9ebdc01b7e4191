package migration

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
)

func keepForever(t *testing.T, side *migratetest.Side) {
	altered, err := side.Admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "log.retention.ms", Value: new("-1")}})
	require.NoError(t, err)
	require.NoError(t, altered[0].Err)
}

func TestPlanNamesDefaultsAndFinishRepeatsThoseThatDelete(t *testing.T) {
	t.Parallel()
	const command, key = "kafka-gateway cluster alter --set log.retention.ms=-1", "transactions.max_timeout: 3600000ms"
	p := ordersBetween(t, start(t, gatewaytest.Config(func(c *app.Config) { c.Transactions.MaxTimeout = time.Hour })), start(t))
	keepForever(t, p.source)
	planned := p.planBeyondOffsets()
	require.Len(t, planned, 2)
	require.Contains(t, planned[0].Message, command)
	require.Contains(t, planned[1].Message, key)

	p.run()
	require.Equal(t, planned[:1], p.mustFinish().Findings)
	keepForever(t, p.target)
	require.Equal(t, planned[1:], p.planBeyondOffsets())
	require.Empty(t, p.mustFinish().Findings)
}

func TestUnreadableDefaultsAreUnknown(t *testing.T) {
	p := orders(t, gatewaytest.Config(func(c *app.Config) { c.Authorization.Authorizer, c.Authorization.AllowIfNoACL = "acls", true }))
	p.options.SkipACLs, p.options.SkipQuotas = true, true
	onlyDescribe := kadm.NewACLs().Allow("User:*").Operations(kadm.OpDescribe).Clusters().ResourcePatternType(kadm.ACLPatternLiteral)
	_, err := p.source.Admin.CreateACLs(t.Context(), onlyDescribe)
	require.NoError(t, err)
	const want = "it is unknown whether the defaults and limits differ, including log.retention.ms: source: missing permission DESCRIBE_CONFIGS on the cluster"
	require.Contains(t, text(p.plan().Findings), want)
	p.run()
	require.Contains(t, text(p.mustFinish().Findings), want)
}
