package migration

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/plugin"
)

// inside gives a pair's runs the options of a replica inside its target.
func (p *pair) inside() *pair {
	p.options.Gateway = &migrate.Replica{}
	return p
}

func (p *pair) awaitDifferences(n int) {
	p.t.Helper()
	p.awaitText("/metrics", fmt.Sprintf("\nkafka_gateway_migrate_differences %d\n", n))
}

// warnings returns the findings of the last verdict, which must be healthy.
func (p *pair) warnings() string {
	p.awaitReadiness(http.StatusOK)
	return text(p.progress.Verdict.Load().Findings)
}

// byOperator runs a command that needs only the target.
func (p *pair) byOperator(command func(*migrate.Migration, context.Context, []string) ([]string, error), names ...string) ([]string, error) {
	m, err := migrate.New(nil, p.target.Client, migrate.Options{Timeout: migratetest.Patience})
	require.NoError(p.t, err)
	defer m.Close()
	return command(m, p.t.Context(), names)
}

func reading(user string) *kadm.ACLBuilder {
	return kadm.NewACLs().Allow("User:" + user).AllowHosts("*").Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)
}

func grant(t *testing.T, side *migratetest.Side, users ...string) {
	for _, user := range users {
		_, err := side.Admin.CreateACLs(t.Context(), reading(user))
		require.NoError(t, err)
	}
}

func revoke(t *testing.T, side *migratetest.Side, user string) {
	_, err := side.Admin.DeleteACLs(t.Context(), reading(user))
	require.NoError(t, err)
}

// access returns the principals of a side's ACLs, and its quotas, in order.
func access(t *testing.T, side *migratetest.Side) string {
	var all []string
	acls, err := side.Admin.DescribeACLs(t.Context(), kadm.NewACLs().Allow().AllowHosts().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations())
	require.NoError(t, err)
	for _, a := range acls[0].Described {
		all = append(all, a.Principal)
	}
	quotas, err := side.Admin.DescribeClientQuotas(t.Context(), false, nil)
	require.NoError(t, err)
	for _, q := range quotas {
		all = append(all, fmt.Sprint(q.Entity, q.Values[0].Value))
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

func (p *pair) awaitAccess(want string) {
	p.t.Helper()
	migratetest.Await(p.t, want, func() bool { return access(p.t, p.target) == want })
}

func removeQuota(t *testing.T, side *migratetest.Side, user string) {
	_, err := side.Admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &user}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Remove: true}},
	}})
	require.NoError(t, err)
}

func TestReplicaRemovesOnlyWhatItOwns(t *testing.T) {
	p := mirrored(t, gatewaytest.ACLs())
	grant(t, p.source, "alice", "bob", "eve")
	setQuota(t, p.source, "user", "alice", "producer_byte_rate", 1)
	setQuota(t, p.source, "user", "bob", "producer_byte_rate", 2)
	stop := p.following()
	p.awaitAccess("User:alice, User:bob, User:eve, {user=alice} 1, {user=bob} 2")
	revoke(t, p.source, "eve")
	p.awaitDifferences(1)
	require.Contains(t, p.warnings(), "does not have: ALLOW User:eve", "migrate run only adds")
	stop()

	setQuota(t, p.target, "user", "bob", "producer_byte_rate", 3)
	stop = p.inside().following()
	p.awaitDifferences(2)
	grant(t, p.source, "carol")
	revoke(t, p.source, "alice")
	setQuota(t, p.source, "user", "alice", "producer_byte_rate", 4)
	p.awaitAccess("User:bob, User:carol, User:eve, {user=alice} 4, {user=bob} 3")
	stop()

	revoke(t, p.source, "bob")
	removeQuota(t, p.source, "alice")
	defer p.following()()
	p.awaitAccess("User:carol, User:eve, {user=bob} 3")
	require.Contains(t, p.warnings(), "producer_byte_rate=2 of {user=bob} differs on the target; it was not copied")
	revoke(t, p.target, "eve")
	removeQuota(t, p.target, "bob")
	p.awaitAccess("User:carol, {user=bob} 2")
	p.awaitDifferences(0)
	require.Empty(t, p.warnings())
}

func TestOnlyAListingOfTheSameClusterProvesARemoval(t *testing.T) {
	t.Parallel()
	var fault atomic.Pointer[string]
	fault.Store(new(""))
	p := ordersBetween(t, start(t, gatewaytest.ACLs(), plugin.New("faults", plugin.AroundAll(
		func(ctx context.Context, _ handler.Call, req kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
			resp, err := next(ctx)
			switch resp := resp.(type) {
			case *kmsg.DescribeACLsResponse:
				resp.ErrorCode = map[string]int16{"denied": kerr.ClusterAuthorizationFailed.Code, "no authorizer": kerr.SecurityDisabled.Code}[*fault.Load()]
				if *fault.Load() != "" {
					resp.Resources = nil
				}
			case *kmsg.MetadataResponse:
				if topics := req.(*kmsg.MetadataRequest).Topics; *fault.Load() == "another cluster" && topics != nil && len(topics) == 0 {
					resp.ClusterID = new("another")
				}
			}
			return resp, err
		}))), startTarget(t, gatewaytest.ACLs())).same().inside()
	grant(t, p.source, "alice")
	defer p.following()()
	for _, c := range [][2]string{{"denied", "missing permission"}, {"no authorizer", "does not prove a removal"}, {"another cluster", "is not in the cluster"}} {
		fault.Store(&c[0])
		migratetest.Await(t, c[1], func() bool { return strings.Contains(text(p.progress.Verdict.Load().Findings), c[1]) })
		require.Equal(t, "User:alice", access(t, p.target), c[0])
	}
}

func TestRefusedACLDoesNotDelayARevocation(t *testing.T) {
	t.Parallel()
	full := gatewaytest.Config(func(c *app.Config) { c.Authorization.MaxACLs = 2 })
	p := ordersBetween(t, start(t, gatewaytest.ACLs()), startTarget(t, gatewaytest.ACLs(), full)).same().inside()
	grant(t, p.source, "alice", "bob")
	defer p.following()()
	grant(t, p.source, "carol")
	p.awaitText("/readyz", "User:carol")
	revoke(t, p.source, "alice")
	p.awaitAccess("User:bob, User:carol")
	require.Empty(t, p.warnings())
}

func setPassword(t *testing.T, side *migratetest.Side, user, password string) {
	var (
		deletions  []kadm.DeleteSCRAM
		upsertions = []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}}
	)
	if password == "" {
		deletions, upsertions = []kadm.DeleteSCRAM{{User: user, Mechanism: kadm.ScramSha256}}, nil
	}
	altered, err := side.Admin.AlterUserSCRAMs(t.Context(), deletions, upsertions)
	require.NoError(t, err)
	require.NoError(t, altered.Error())
}

func as(user, password string) kgo.Opt {
	return kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism())
}

func TestReplicaCopiesUsers(t *testing.T) {
	t.Parallel()
	var (
		sourceAddr, targetAddr string
		audited                atomic.Int64
		replica                = &migrate.Replica{SuperUsers: []string{"User:ops"}, Audit: func(security.Change) { audited.Add(1) }}
		secure                 = server.ListenerConfig{Protocol: "SASL_PLAINTEXT"}
	)
	p := ordersBetween(t, start(t, gatewaytest.Listener("secure", secure, &sourceAddr), gatewaytest.Config(func(c *app.Config) {
		c.Authorization.CredentialReaders = []string{"User:replicator"}
	})), startTarget(t, gatewaytest.Listener("secure", secure, &targetAddr), fx.Populate(&replica.Users))).same()
	p.options.Gateway = replica
	authenticates := func(user, password string) bool {
		client := (&migratetest.Side{Addr: targetAddr}).NewClient(t, as(user, password))
		defer client.Close()
		return client.Ping(t.Context()) == nil
	}
	for _, user := range []string{"replicator", "alice", "bob", "ops"} {
		setPassword(t, p.source, user, "source")
	}
	setPassword(t, p.target, "bob", "local")
	setPassword(t, p.target, "carol", "local")

	stop := p.following()
	p.awaitDifferences(4)
	require.Contains(t, p.warnings(), "the target lacks the user alice; set its password on the target, because the source does not reveal credentials: the connection is not authenticated")
	stop()

	p.source.Client = (&migratetest.Side{Addr: sourceAddr}).NewClient(t, as("replicator", "source"))
	defer p.following()()
	p.awaitDifferences(3)
	require.True(t, authenticates("alice", "source") && authenticates("bob", "local"))
	require.Contains(t, p.warnings(), "the target lacks the user ops; it is a super user only on the target")
	require.EqualValues(t, 2, audited.Load())

	setPassword(t, p.target, "ops", "local")
	_, err := p.byOperator((*migrate.Migration).Adopt, "bob", "typo")
	require.ErrorContains(t, err, `"typo" matches no user`)
	adopted, err := p.byOperator((*migrate.Migration).Adopt, "b*", "carol", "ops")
	require.NoError(t, err)
	require.Equal(t, []string{"bob", "carol", "ops"}, adopted)
	p.awaitDifferences(1)
	require.True(t, authenticates("bob", "source") && authenticates("ops", "local"))
	require.False(t, authenticates("carol", "local"))

	setPassword(t, p.source, "bob", "")
	setPassword(t, p.source, "alice", "new")
	migratetest.Await(t, "the changes", func() bool { return audited.Load() == 6 })
	require.True(t, authenticates("alice", "new"))
	require.False(t, authenticates("bob", "source"))
}

func TestReplicaCopiesDefaultsAndGroupConfigs(t *testing.T) {
	p := mirrored(t)
	alter := func(op kmsg.IncrementalAlterConfigOp) {
		req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "log.retention.ms", Op: op, Value: new("123456789")}}},
			{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "unused", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "consumer.session.timeout.ms", Op: op, Value: new("50000")}}},
		}}
		resp, err := req.RequestWith(t.Context(), p.source.Client)
		require.NoError(t, err)
		require.Zero(t, resp.Resources[0].ErrorCode|resp.Resources[1].ErrorCode)
	}
	onTarget := func() (values []string) {
		req := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeBroker}, {ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "unused"},
		}}
		resp, err := req.RequestWith(t.Context(), p.target.Client)
		require.NoError(t, err)
		for _, r := range resp.Resources {
			for _, c := range r.Configs {
				if c.Source == kmsg.ConfigSourceGroupConfig || c.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig {
					values = append(values, *c.Value)
				}
			}
		}
		return slices.Sorted(slices.Values(values))
	}
	alter(kmsg.IncrementalAlterConfigOpSet)
	stop := p.following()
	p.awaitDifferences(2)
	require.Contains(t, p.warnings(), "the target lacks consumer.session.timeout.ms=50000 of the group unused")
	require.Empty(t, onTarget(), "migrate run copies neither")
	stop()

	defer p.inside().following()()
	require.Equal(t, []string{"123456789", "50000"}, onTarget())
	require.Empty(t, p.warnings())
	alter(kmsg.IncrementalAlterConfigOpDelete)
	migratetest.Await(t, "the removal", func() bool {
		return len(onTarget()) == 0 && p.target.Configs(t, "orders")["retention.ms"] == p.source.Configs(t, "orders")["retention.ms"]
	})
}

func TestDeletedTopicExpiresUntilItIsDiscarded(t *testing.T) {
	p := mirrored(t)
	ages := map[string][]time.Duration{"expiring": {3 * time.Hour, 2 * time.Hour, 0, 3 * time.Hour}, "recreated": {2 * time.Hour}, "forever": {2 * time.Hour}}
	for topic, ages := range ages {
		p.source.Create(t, topic, 1, "retention.ms=-1")
		for _, age := range ages {
			p.source.Produce(t, &kgo.Record{Topic: topic, Timestamp: time.Now().Add(-age)})
		}
	}
	p.run()
	for topic := range ages {
		p.source.Delete(t, topic)
	}
	for _, topic := range []string{"expiring", "recreated", "orders"} {
		_, err := p.target.Admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("3600000")}}, topic)
		require.NoError(t, err)
	}
	stop := p.following()
	p.awaitDifferences(4)
	require.Contains(t, p.warnings(), "retention.ms=3600000 of the topic orders")
	require.Len(t, p.target.Read(t, "expiring")[0], 4, "migrate run only adds")
	stop()

	p.source.Create(t, "recreated", 1)
	p.source.Produce(t, migratetest.Numbered("recreated", 0, 0, 3)...)
	p.progress.Verdict.Store(nil)
	wait, cancel := p.inside().follow()
	p.awaitText("/readyz", "deleted and recreated")
	for topic, left := range map[string]int{"expiring": 2, "recreated": 0, "forever": 1} {
		require.Len(t, p.target.Read(t, topic)[0], left, topic)
	}
	for _, refused := range [][2]string{{"orders", "no run has seen"}, {"typo", "no copy of"}} {
		_, err := p.byOperator((*migrate.Migration).Discard, "forever", refused[0])
		require.ErrorContains(t, err, refused[1])
	}
	discarded, err := p.byOperator((*migrate.Migration).Discard, "forever", "recreated")
	require.NoError(t, err)
	require.Equal(t, []string{"forever", "recreated"}, discarded)
	p.awaitDifferences(2)
	require.Contains(t, p.warnings(), "expiring: the source no longer has this topic; the target may have the only copy")
	require.Contains(t, p.warnings(), "its copy stays a mirror, whose retention goes on")
	migratetest.RequireMirror(t, p.source, p.target, "recreated")
	_, err = p.byOperator((*migrate.Migration).Discard, "recreated")
	require.ErrorContains(t, err, "no run has seen")
	cancel()
	require.NoError(t, wait())

	p.options.Gateway = nil
	p.mustPromote()
	_, err = p.byOperator((*migrate.Migration).Discard, "expiring")
	require.ErrorContains(t, err, "has been promoted")
}

func TestReplicaWithoutMirrorsGoesOn(t *testing.T) {
	p := mirrored(t, gatewaytest.ACLs()).inside()
	defer p.following()()
	p.source.Delete(t, "orders")
	migratetest.Await(t, "discard", func() bool { _, err := p.byOperator((*migrate.Migration).Discard, "orders"); return err == nil })
	p.awaitDifferences(0)
	grant(t, p.source, "alice")
	p.awaitAccess("User:alice")
}
