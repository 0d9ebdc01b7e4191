package cli_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	gateway "github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/groups/lag"
	"github.com/iggykafka/gateway/internal/topics/traffic"
)

// hostileID would clear a terminal, and reverse the rest of its line.
const hostileID = "flood\x1b[2J\u202e"

// flooded is a gateway to which one client has written, in the topics orders and payroll.
type flooded struct {
	*groupFixture
	admin *kadm.Client
}

func startFlooded(t *testing.T, opts ...fx.Option) flooded {
	var meter *traffic.Meter
	f := flooded{groupFixture: &groupFixture{t: t, scenario: &scenario{addr: gatewaytest.Start(t, append(opts, fx.Populate(&meter))...)}}}
	client, err := kgo.NewClient(kgo.SeedBrokers(f.addr), kgo.ClientID(hostileID), kgo.AllowAutoTopicCreation(), kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()))
	require.NoError(t, err)
	t.Cleanup(client.Close)
	f.client, f.admin = client, kadm.NewClient(client)
	require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: make([]byte, 10)}, &kgo.Record{Topic: "payroll"}).FirstErr())
	meter.Sample(t.Context())
	return f
}

func (f flooded) acl(b *kadm.ACLBuilder, op kadm.ACLOperation) {
	created, err := f.admin.CreateACLs(f.t.Context(), b.ResourcePatternType(kadm.ACLPatternLiteral).Operations(op))
	require.NoError(f.t, err)
	require.NoError(f.t, created[0].Err)
}

func (f flooded) denyDescribe(b *kadm.ACLBuilder) {
	f.acl(b.Deny("User:ANONYMOUS").DenyHosts("*"), kadm.OpDescribe)
}

func TestClientsList(t *testing.T) {
	t.Parallel()
	f := startFlooded(t)
	const rates = ` [\d.]+ \d+ B 0 0 B no`
	require.Regexp(t, `^TOPIC USER CLIENT HOST RECORDS-IN/S BYTES-IN/S RECORDS-OUT/S BYTES-OUT/S THROTTLED orders User:ANONYMOUS flood\\x1b\[2J\\u202e 127.0.0.1`+rates+`$`,
		f.words("clients list --topic orders"))
	require.Regexp(t, `^USER RECORDS-IN/S .* THROTTLED User:ANONYMOUS`+rates+`$`, f.words("clients list --by user"))
	require.Regexp(t, `^HOST RECORDS-IN/S .* THROTTLED 127.0.0.1`+rates+`$`, f.words("clients list --by HOST"))
	require.Contains(t, f.words("clients list --by topic"), "usage: --by:")
	require.Contains(t, f.words("clients list --topic missing"), "error: missing: UNKNOWN_TOPIC_OR_PARTITION")

	text := f.run(t, strings.Fields("clients list --json"))
	require.NotContains(t, text, "\u202e")
	var report traffic.ClientReport
	require.NoError(t, json.Unmarshal([]byte(text), &report))
	require.Len(t, report.Clients, 2)
	require.Equal(t, hostileID, report.Clients[0].ClientID)
}

func TestClientsListShowsThrottling(t *testing.T) {
	t.Parallel()
	f := startFlooded(t, gatewaytest.Config(func(c *app.Config) { c.Quotas.ProducerByteRate = 10 }))
	require.Regexp(t, ` yes$`, f.words("clients list --by user"))
}

func TestNamesAndAgesNeedDescribe(t *testing.T) {
	t.Parallel()
	f := startFlooded(t, gatewaytest.Config(func(c *app.Config) { c.Authorization.Authorizer, c.Authorization.AllowIfNoACL = "acls", true }))
	for _, group := range []string{"billing", "secret"} {
		require.NoError(t, f.admin.CommitAllOffsets(t.Context(), group, kadm.Offsets{"orders": {0: {Topic: "orders"}}, "payroll": {0: {Topic: "payroll"}}}))
	}
	f.denyDescribe(kadm.NewACLs().Topics("payroll"))
	f.denyDescribe(kadm.NewACLs().Groups("secret"))
	require.Contains(t, f.words("clients list"), "orders")
	require.NotContains(t, f.words("clients list"), "payroll")
	require.Contains(t, f.words("clients list --topic payroll"), "TOPIC_AUTHORIZATION_FAILED")

	ages, err := lag.AskAges(t.Context(), f.client, []lag.Asked{{Name: []byte("billing")}, {Name: []byte("secret")}})
	require.NoError(t, err)
	require.Len(t, ages[0], 1)
	require.Equal(t, "orders", ages[0][0].Topic)
	require.Empty(t, ages[1])

	f.denyDescribe(kadm.NewACLs().Clusters())
	require.Regexp(t, `^error: CLUSTER_AUTHORIZATION_FAILED.* it needs DESCRIBE on the cluster`, f.words("clients list"))
}

func TestAgesOfManyGroups(t *testing.T) {
	t.Parallel()
	f := startFlooded(t)
	var groups []lag.Asked
	for _, letter := range "abc" { // each needs a request of its own
		name := strings.Repeat(string(letter), 30_000)
		groups = append(groups, lag.Asked{Name: []byte(name)})
		require.NoError(t, f.admin.CommitAllOffsets(t.Context(), name, kadm.Offsets{"orders": {0: {Topic: "orders", At: 1}}}))
	}
	ages, err := lag.AskAges(t.Context(), f.client, groups)
	require.NoError(t, err)
	require.Len(t, ages, 3)
	for _, partitions := range ages {
		require.Equal(t, time.Duration(0), partitions[0].Age)
	}
}

// Kafka and earlier releases ignore the fields that ask for ages and clients, as a gateway without its metrics does.
func TestBrokerWithoutAgesAndClients(t *testing.T) {
	t.Parallel()
	for _, handlers := range []fx.Option{gateway.Handlers(), gateway.Handlers(gateway.Without(kmsg.DescribeCluster))} {
		addr := gatewaytest.Start(t, gatewaytest.Plugins(gateway.Core(), handlers, gateway.Coordinator(), gateway.Backend()))
		f := &groupFixture{t: t, scenario: &scenario{addr: addr}}
		f.words("topics create orders")
		f.words("groups reset billing --topic orders --to-earliest --execute")
		require.Regexp(t, ` lag 0 age - TOPIC .* orders 0 0 0 0 0 - - -$`, f.words("groups describe billing"))
		require.Contains(t, f.words("clients list"), "error: this cluster does not count traffic by client")
	}
}
