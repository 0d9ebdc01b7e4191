package migration

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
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
	p.options.Selection.TopicPatterns = []string{"orders", "refunds", "secrets", "typo"}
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

// planBeyondOffsets returns the plan's findings without the warning that all translated offsets get.
func (p *pair) planBeyondOffsets() []migrate.Finding {
	return slices.DeleteFunc(p.plan().Findings, func(f migrate.Finding) bool {
		return f.Subject == "offsets" || strings.Contains(f.Message, "room for another week")
	})
}

func TestPlanWarnsOfOffsetsOutsideKafka(t *testing.T) {
	p := orders(t)
	p.source.Create(t, "control-iceberg", 1)
	require.Regexp(t, "warning: control-iceberg: .*Iceberg sink.*\nwarning: offsets: .*outside Kafka will break", text(p.plan().Findings))
	p.same()
	require.NotRegexp(t, "Iceberg|outside Kafka", text(p.plan().Findings))
}

// configureGroup gives a group of the source a config.
func (p *pair) configureGroup(group, name, value string) {
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}
	resp, err := req.RequestWith(p.t.Context(), p.source.Client)
	require.NoError(p.t, err)
	require.Zero(p.t, resp.Resources[0].ErrorCode)
}

// refusingGroupConfigs is a target that takes no config of a group, as if its value were out of range.
func refusingGroupConfigs(ctx context.Context, _ handler.Call, req *kmsg.IncrementalAlterConfigsRequest,
	next plugin.Next[*kmsg.IncrementalAlterConfigsResponse],
) (*kmsg.IncrementalAlterConfigsResponse, error) {
	if req.Resources[0].ResourceType != kmsg.ConfigResourceTypeGroupConfig {
		return next(ctx)
	}
	refusal := kmsg.IncrementalAlterConfigsResponseResource{ErrorCode: kerr.InvalidConfig.Code, ErrorMessage: new("out of range")}
	return &kmsg.IncrementalAlterConfigsResponse{Resources: []kmsg.IncrementalAlterConfigsResponseResource{refusal}}, nil
}

func TestPlanNamesWhatTheTargetWillRefuse(t *testing.T) {
	t.Parallel()
	shareGroup := func(p *pair) {
		_, err := p.source.Admin.AlterShareGroupOffsets(p.t.Context(), "workers", kadm.Offsets{"orders": {0: {Topic: "orders", At: 1}}})
		require.NoError(p.t, err)
		p.configureGroup("workers", "share.auto.offset.reset", "earliest")
	}
	for name, c := range map[string]struct {
		target    gatewaytest.Option
		prepare   func(*pair)
		plan, run string
	}{
		"the configs of a share group": {
			plugin.New("strict", plugin.Around(refusingGroupConfigs)), shareGroup,
			`error: group workers: .*its configs \(share.auto.offset.reset=earliest\) are refused: .*out of range`, "error: group workers: .*out of range",
		},
		"the metadata of a commit": {
			gatewaytest.Config(func(c *app.Config) { c.Offsets.MetadataMax = 3 }),
			func(p *pair) {
				for group, metadata := range map[string]string{"billing": "long", "fits": "äöü"} {
					committed, err := p.source.Admin.CommitOffsets(p.t.Context(), group, kadm.Offsets{"orders": {0: {Topic: "orders", At: 1, Metadata: metadata}}})
					require.NoError(p.t, errors.Join(err, committed.Error()))
				}
			},
			"error: group billing: .*has 4 characters, and the target's offset.metadata.max.bytes is 3", "error: group billing: .*OFFSET_METADATA_TOO_LARGE",
		},
		"more partitions": {
			gatewaytest.Config(func(c *app.Config) { c.Topics.MaxNewPartitions = 2 }),
			func(p *pair) {
				p.source.Create(p.t, "wide", 5)
				p.target.Create(p.t, "wide", 1)
			},
			"error: wide: .*partitions cannot be added", "error: wide: partitions cannot be added",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := ordersBetween(t, start(t), start(t, c.target))
			c.prepare(p)
			plan := text(p.plan().Findings)
			require.Regexp(t, c.plan, plan)
			require.Equal(t, 1, strings.Count(plan, "error: "), plan)
			require.Regexp(t, c.run, p.fail())
		})
	}
	t.Run("nothing", func(t *testing.T) {
		p := orders(t)
		shareGroup(p)
		p.configureGroup("workers", "share.record.lock.duration.ms", "3600000")
		p.source.Commit(t, "billing", "orders", 0, 1)
		p.configureGroup("billing", "consumer.session.timeout.ms", "50000")
		for range 2 {
			plan := p.plan()
			require.False(t, migrate.HasErrors(plan.Findings), text(plan.Findings))
			require.Contains(t, text(plan.Findings), "group billing: run does not copy its configs, so set them on the target: consumer.session.timeout.ms=50000")
			p.run()
		}
	})
	t.Run("the state topic", func(t *testing.T) {
		p := orders(t)
		p.options.StateTopic = "not a name"
		require.Contains(t, text(p.plan().Findings), "error: not a name: the state topic cannot be created")
	})
}

func TestPlanAcceptsTopicsThatAReplicaCreatesMeanwhile(t *testing.T) {
	t.Parallel()
	var p *pair
	p = ordersBetween(t, start(t), start(t, plugin.New("replica", plugin.Around(func(ctx context.Context, _ handler.Call,
		req *kmsg.CreateTopicsRequest, next plugin.Next[*kmsg.CreateTopicsResponse],
	) (*kmsg.CreateTopicsResponse, error) {
		if req.ValidateOnly { // the plan has taken its snapshot
			if _, err := kadm.NewClient(p.target.NewClient(t)).CreateTopics(ctx, 1, -1, nil, "state", "orders"); err != nil {
				return nil, err
			}
		}
		return next(ctx)
	}))))
	p.options.StateTopic = "state"
	plan := p.plan()
	require.False(t, migrate.HasErrors(plan.Findings), text(plan.Findings))
	require.Equal(t, "create", plan.Topics[0].Action, "the snapshot is from before the creation")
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
