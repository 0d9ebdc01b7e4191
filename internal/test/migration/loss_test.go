package migration

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/plugin"
)

// ordersBetween is orders with the given sides, and configs for the topic.
func ordersBetween(t *testing.T, source, target *migratetest.Side, configs ...string) *pair {
	source.Create(t, "orders", 1, configs...)
	source.Produce(t, migratetest.Numbered("orders", 0, 0, 10)...)
	return newPair(t, source, target)
}

func setConfig(t *testing.T, side *migratetest.Side, name, value string) {
	altered, err := side.Admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, "orders")
	require.NoError(t, err)
	require.NoError(t, altered[0].Err)
}

// whileOn changes how a side serves the record with a value.
func whileOn(on *atomic.Bool, value string, change func(*plugin.Record) error) gatewaytest.Option {
	return plugin.New("fault", plugin.Filter{Topics: []string{"orders"}, Fetch: func(_ context.Context, _ handler.Call, r *plugin.Record) error {
		if on.Load() && string(r.Value) == value {
			return change(r)
		}
		return nil
	}})
}

func hide(*plugin.Record) error { return plugin.Reject("gone") }

func always() *atomic.Bool {
	var on atomic.Bool
	on.Store(true)
	return &on
}

func (p *pair) mustFinish() *migrate.Summary {
	p.t.Helper()
	summary, err := p.finish()
	require.NoError(p.t, err, "%+v", summary)
	return summary
}

func (p *pair) refusedFinish() string {
	p.t.Helper()
	summary, err := p.finish()
	require.ErrorIs(p.t, err, migrate.ErrIncomplete)
	require.Empty(p.t, summary.Finished)
	return text(summary.Findings)
}

func TestRetentionBytesOfACompressedSource(t *testing.T) {
	t.Parallel()
	p := ordersBetween(t, start(t), start(t, onIggy(t)), "retention.bytes=20000")
	p.source.Produce(t, &kgo.Record{Topic: "orders", Value: make([]byte, 50_000)})
	require.Contains(t, text(p.plan().Findings), "more than retention.bytes=20000")
	p.run()
	require.Contains(t, p.refusedFinish(), "retention.bytes=20000 would delete records")
	require.Equal(t, "-1", p.target.Configs(t, "orders")["retention.bytes"])
	setConfig(t, p.source, "retention.bytes", "100000")
	require.Equal(t, []string{"orders"}, p.mustFinish().Finished)
}

func TestTargetDeletesAfterFinish(t *testing.T) {
	p := orders(t)
	p.source.Commit(t, "ahead", "orders", 0, 5)
	p.source.Commit(t, "lagging", "orders", 0, 2)
	p.run()
	p.mustFinish()
	p.target.Trim(t, "orders", 0, 5)
	groups := p.status().Groups
	require.True(t, groups[0].Safe)
	require.False(t, groups[1].Safe)
	require.Equal(t, "incomplete", groups[1].State)
	verified, err := p.verify()
	require.NoError(t, err)
	require.Equal(t, migrate.VerifiedTopic{Name: "orders", Equal: 5, SourceOnly: 5, Examples: []string{}}, verified.Topics[0])

	p.source.Trim(t, "orders", 0, 5)
	require.True(t, p.status().Safe, "the source has deleted them too")
}

func TestTruncatedSourceHasGrownAgain(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*plugin.Record) error{
		"other record": func(r *plugin.Record) error { r.Value = []byte("new"); return nil },
		"no record":    hide,
	} {
		t.Run(name, func(t *testing.T) {
			var on atomic.Bool
			p := ordersBetween(t, start(t, whileOn(&on, "value 9", change)), start(t))
			p.source.Commit(t, "billing", "orders", 0, 4)
			p.run()
			if on.Store(true); name == "other record" {
				p.source.Produce(t, migratetest.Numbered("orders", 0, 10, 5)...)
			}
			status := p.status()
			require.Equal(t, "stopped", status.Topics[0].State)
			require.False(t, status.Groups[0].Safe)
			require.Contains(t, p.fail(), "offset 9 has changed")
			on.Store(false)
			require.Contains(t, p.refusedFinish(), "offset 9 has changed", "the stop is stored")
			require.Len(t, p.target.Read(t, "orders")[0], 10)
		})
	}
}

// missedTombstone returns a pair whose source has deleted "key 0" and removed its tombstone since the
// last run. No run has seen the short delete.retention.ms that allowed this.
func missedTombstone(t *testing.T, offsets migrate.Offsets, target *migratetest.Side) *pair {
	var compacted atomic.Bool
	p := newPair(t, start(t, plugin.New("compact", plugin.Filter{Topics: []string{"orders"}, Fetch: func(_ context.Context, _ handler.Call, r *plugin.Record) error {
		if compacted.Load() && string(r.Key) == "key 0" {
			return hide(r)
		}
		return nil
	}})), target)
	p.options.Offsets = offsets
	p.source.Create(t, "orders", 1, "cleanup.policy=compact", "delete.retention.ms=86400000")
	p.source.Produce(t, migratetest.Numbered("orders", 0, 0, 3)...)
	require.Empty(t, p.run().Findings)
	p.source.Produce(t, &kgo.Record{Topic: "orders", Key: []byte("key 0")}, migratetest.Numbered("orders", 0, 3, 1)[0])
	compacted.Store(true)
	return p
}

func TestTombstoneIsGoneBeforeItIsCopied(t *testing.T) {
	t.Parallel()
	p := missedTombstone(t, migrate.Translated, start(t))
	require.Contains(t, p.fail(), "may keep keys")
	require.Equal(t, "stale", p.status().Topics[0].State)
	verified, err := p.verify()
	require.ErrorIs(t, err, migrate.ErrDifferent)
	require.Contains(t, verified.Topics[0].Examples[0], "keeps 1 keys that the source has deleted")
}

// compactingAfterFirstFetch returns one batch of "orders" to each fetch, and has "key 0" only in the first response.
func compactingAfterFirstFetch() []gatewaytest.Option {
	var served atomic.Bool
	oneBatch := func(ctx context.Context, _ handler.Call, req *kmsg.FetchRequest, next plugin.Next[*kmsg.FetchResponse]) (*kmsg.FetchResponse, error) {
		req.MaxBytes = 1
		return next(ctx)
	}
	compact := func(_ context.Context, _ handler.Call, r *plugin.Record) error {
		if string(r.Key) == "key 0" && served.Swap(true) {
			return hide(r)
		}
		return nil
	}
	return []gatewaytest.Option{
		plugin.New("slow", plugin.Around(oneBatch)),
		plugin.New("compact", plugin.Filter{Topics: []string{"orders"}, Fetch: compact}),
	}
}

func TestFirstCopyComparesKeysOnlyBeforeKafka31(t *testing.T) {
	t.Parallel()
	for _, offsets := range []migrate.Offsets{migrate.Translated, migrate.Same} {
		from := func(versions *kversion.Versions) *pair {
			p := newPair(t, start(t, compactingAfterFirstFetch()...), startTarget(t))
			p.options.Offsets = offsets
			p.source.Create(t, "orders", 1, "cleanup.policy=compact")
			p.source.Produce(t, migratetest.Numbered("orders", 0, 0, 3)...)
			p.source.Produce(t, &kgo.Record{Topic: "orders", Key: []byte("key 0")}, migratetest.Numbered("orders", 0, 3, 1)[0])
			p.source.Client = p.source.NewClient(t, kgo.MaxVersions(versions))
			return p
		}
		old := from(kversion.V3_0_0())
		require.Contains(t, old.fail(), "may keep keys")
		require.Equal(t, "stale", old.status().Topics[0].State)
		require.Empty(t, from(kversion.V3_1_0()).run().Findings, "a comparison would have found the key")
	}
}

func TestRunReportsEqualKeys(t *testing.T) {
	t.Parallel()
	var messages []string
	run := func(m *migrate.Migration) (*migrate.Summary, error) {
		return m.Run(t.Context(), migrate.RunOptions{Resolved: func(message string) { messages = append(messages, message) }})
	}
	stale := missedTombstone(t, migrate.Translated, start(t))
	_, err := with(stale, stale.target.Client, run)
	require.ErrorIs(t, err, migrate.ErrIncomplete)
	require.Empty(t, messages)

	source := start(t, append(compactingAfterFirstFetch(), whileOn(always(), "value 4", hide))...)
	p := newPair(t, source, startTarget(t))
	p.source.Create(t, "orders", 1, "cleanup.policy=compact")
	p.source.Produce(t, migratetest.Numbered("orders", 0, 1, 3)...)
	p.source.Produce(t, migratetest.Numbered("orders", 0, 4, 2)...) // the second fetch begins with a gap
	p.source.Client = p.source.NewClient(t, kgo.MaxVersions(kversion.V2_8_0()))
	_, err = with(p, p.target.Client, run)
	require.NoError(t, err)
	require.Equal(t, []string{"orders/0: the keys of both sides have been compared, and are equal"}, messages)
}

func TestTargetLosesRecordsBeforeFinish(t *testing.T) {
	t.Parallel()
	var on atomic.Bool
	p := ordersBetween(t, start(t), start(t, whileOn(&on, "value 9", hide)))
	p.run()
	on.Store(true)
	require.Contains(t, p.status().Topics[0].Detail, "it has none at offset 9")
	require.Contains(t, p.refusedFinish(), "it has none at offset 9")
	on.Store(false)
	p.target.Trim(t, "orders", 0, 1)
	require.Contains(t, p.status().Topics[0].Detail, "its log starts at offset 1, not 0")
	require.Contains(t, p.refusedFinish(), "its log starts at offset 1, not 0")
}

func TestCompactedTargetLosesItsLastRecord(t *testing.T) {
	t.Parallel()
	var on atomic.Bool
	p := ordersBetween(t, start(t), start(t, whileOn(&on, "value 9", hide)), "cleanup.policy=compact")
	p.run()
	p.mustFinish()
	on.Store(true)
	verified, err := p.verify()
	require.ErrorIs(t, err, migrate.ErrDifferent)
	require.Contains(t, verified.Topics[0].Examples[0], "no later record replaces it")
}

func TestGroupSwitchesTooEarly(t *testing.T) {
	p := orders(t)
	p.run()
	p.source.Commit(t, "billing", "orders", 0, 4)
	p.target.Commit(t, "billing", "orders", 0, 10)
	p.run()
	group := p.status().Groups[0]
	require.False(t, group.Safe)
	require.Contains(t, group.Detail, "started before its offsets were copied")
}

func TestTopicIsCreatedMeanwhile(t *testing.T) {
	t.Parallel()
	p := newPair(t, start(t), start(t))
	p.options.SkipQuotas = true // so that the run has stepStoreSkips
	p.source.Create(t, "orders", 2)
	p.source.Produce(t, migratetest.Numbered("orders", 1, 0, 10)...)
	_, err := p.tapped(func(step int, _ []byte, _ func()) bool {
		if step == stepCreateTopic {
			_, err := p.target.Admin.CreateTopic(t.Context(), 1, 1, nil, "orders")
			assert.NoError(t, err)
		}
		return true
	})
	require.NoError(t, err)
	require.Equal(t, "-1", p.target.Configs(t, "orders")["retention.ms"])
	migratetest.RequireCopy(t, p.source, p.target, "orders")
}

func TestFinishAppliesConfigsOnce(t *testing.T) {
	t.Parallel()
	on := always()
	p := ordersBetween(t, start(t), start(t, plugin.New("refuse", plugin.Around(func(ctx context.Context, _ handler.Call,
		req *kmsg.IncrementalAlterConfigsRequest, next plugin.Next[*kmsg.IncrementalAlterConfigsResponse],
	) (*kmsg.IncrementalAlterConfigsResponse, error) {
		for i, c := range req.Resources[0].Configs {
			if on.Load() && c.Value != nil && *c.Value == "99999999" {
				req.Resources[0].Configs[i].Value = kadm.StringPtr("invalid")
			}
		}
		return next(ctx)
	}))), "retention.ms=99999999")
	p.run()
	require.Contains(t, p.refusedFinish(), "cannot be set")
	require.Equal(t, "finishing", p.status().Topics[0].State)
	on.Store(false)
	p.mustFinish()
	require.Equal(t, "99999999", p.target.Configs(t, "orders")["retention.ms"])
	setConfig(t, p.target, "retention.ms", "-1")
	require.Empty(t, p.mustFinish().Finished)
	require.Equal(t, "-1", p.target.Configs(t, "orders")["retention.ms"])
}

func TestFailingPartitionDoesNotStallOthers(t *testing.T) {
	t.Parallel()
	on := always()
	var failures atomic.Int64
	p := ordersBetween(t, start(t), start(t, plugin.New("fail", plugin.Filter{Topics: []string{"orders"}, Produce: func(context.Context, handler.Call, *plugin.Record) error {
		if on.Load() {
			failures.Add(1)
			return kerr.NotEnoughReplicas
		}
		return nil
	}})))
	wait, stop := p.follow()
	migratetest.Await(t, "a failure", func() bool { return failures.Load() > 0 })
	p.source.Create(t, "later", 1)
	p.source.Produce(t, migratetest.Numbered("later", 0, 0, 5)...)
	migratetest.Await(t, "the other topic", func() bool { return p.status().Topics[0].Safe })
	migratetest.Await(t, "the reason", func() bool {
		return strings.Contains(p.status().Topics[1].Detail, "partition 0: the run is retrying: target: ")
	})
	on.Store(false)
	migratetest.Await(t, "both topics", func() bool { return p.status().Safe })
	stop()
	require.NoError(t, wait())
	migratetest.RequireCopy(t, p.source, p.target, "orders")
}

func TestPatternThatMatchesNothing(t *testing.T) {
	p := orders(t)
	p.run()
	p.options.Selection.TopicPatterns = []string{"typo"}
	_, err := p.finish()
	require.ErrorContains(t, err, `"typo" matches no topic`)
	_, err = with(p, p.target.Client, func(m *migrate.Migration) (*migrate.Status, error) { return m.Status(t.Context(), 0) })
	require.ErrorContains(t, err, `"typo" matches no topic`)
	p.options.Selection = migrate.Selection{GroupPatterns: []string{"typo"}}
	require.False(t, p.status().Safe)
}

func TestRefusedDenial(t *testing.T) {
	t.Parallel()
	p := ordersBetween(t, start(t, gatewaytest.ACLs()), start(t, gatewaytest.ACLs(), plugin.New("refuse", plugin.Around(func(ctx context.Context, _ handler.Call,
		req *kmsg.CreateACLsRequest, next plugin.Next[*kmsg.CreateACLsResponse],
	) (*kmsg.CreateACLsResponse, error) {
		if i := slices.IndexFunc(req.Creations, func(c kmsg.CreateACLsRequestCreation) bool { return c.Principal == "User:bob" }); i >= 0 {
			req.Creations[i].ResourceName = ""
		}
		return next(ctx)
	}))))
	_, err := p.source.Admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:*").Deny("User:bob").Topics("secrets").
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead))
	require.NoError(t, err)
	require.Contains(t, p.fail(), "no ALLOW ACL is copied")
	require.Equal(t, 2, p.plan().ACLs)
	require.ErrorContains(t, p.status().Ready(migrate.StepConsumers), "ACLs: the last run reported")
	_, err = p.source.Admin.DeleteACLs(t.Context(), kadm.NewACLs().Allow().AllowHosts().Deny().DenyHosts().Topics("secrets").
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead))
	require.NoError(t, err)
	require.True(t, p.status().Safe, "nothing is missing any more")
}
