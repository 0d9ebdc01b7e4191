package migration

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/plugin"
)

func (p *pair) same() *pair {
	p.options.Offsets = migrate.Same
	return p
}

// startTarget starts a gateway for mirrors. The test's name chooses the embedded store or the fake
// Iggy, unless KAFKA_GATEWAY_TEST_TARGET is "embedded" or "iggy".
func startTarget(t *testing.T, opts ...gatewaytest.Option) *migratetest.Side {
	byName := []string{"embedded", "iggy"}[crc32.ChecksumIEEE([]byte(t.Name()))%2]
	backend := cmp.Or(os.Getenv("KAFKA_GATEWAY_TEST_TARGET"), byName)
	if t.Log("target:", backend); backend == "iggy" {
		opts = append(opts, onIggy(t))
	}
	return start(t, opts...)
}

// sameOrders is orders with the same offsets.
func sameOrders(t *testing.T, opts ...gatewaytest.Option) *pair {
	t.Parallel()
	return ordersBetween(t, start(t, opts...), startTarget(t, opts...)).same()
}

// mirrored is sameOrders after a run. The group billing is at offset 4.
func mirrored(t *testing.T, opts ...gatewaytest.Option) *pair {
	p := sameOrders(t, opts...)
	p.source.Commit(t, "billing", "orders", 0, 4)
	require.Empty(t, p.run().Findings)
	return p
}

func (p *pair) isMirror(topic string) bool {
	return p.target.Configs(p.t, topic)["mirror.source"] != ""
}

// join returns once a group has a member.
func join(t *testing.T, side *migratetest.Side, group string) (leave func()) {
	client := side.NewClient(t, kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	require.NoError(t, client.PollFetches(t.Context()).Err())
	return client.Close
}

func TestSameOffsets(t *testing.T) {
	eachBackend(t, func(t *testing.T, target *migratetest.Side) {
		source := start(t)
		if strings.HasSuffix(t.Name(), "embedded") { // each backend is a source once
			source = start(t, onIggy(t))
		}
		migratetest.FillShop(t, source)
		p := newPair(t, source, target).same()
		require.False(t, migrate.HasErrors(p.plan().Findings))
		require.Equal(t, len(migratetest.ShopGroups), p.run().Groups)
		for _, topic := range migratetest.ShopTopics {
			migratetest.RequireMirror(t, source, p.target, topic, migratetest.ShopGroups...)
		}
		require.Equal(t, "compact", p.target.Configs(t, "prices")["cleanup.policy"])

		p.options.Offsets = "" // the state has it
		_, err := p.verify()
		require.NoError(t, err)
		offsets := []migrate.Translation{{Topic: "orders", Source: 200}, {Topic: "payments", Source: 1000}}
		require.NoError(t, p.translate(offsets))
		require.Equal(t, [2]int64{200, 1000}, [2]int64{offsets[0].Target, offsets[1].Target})
		require.Equal(t, []string{migrate.StepConsumers, migrate.StepFinish}, p.ready())
		require.ElementsMatch(t, migratetest.ShopTopics, p.mustFinish().Finished)
		require.Len(t, p.ready(), 3)

		// The target gives this producer an ID that a producer of the source has had.
		next := &kgo.Record{Topic: "payments", Value: []byte("new")}
		p.target.Produce(t, next)
		require.EqualValues(t, 33, next.Offset)
		verified, err := p.verify()
		require.NoError(t, err)
		require.EqualValues(t, 1, verified.Topics[2].Newer)
		require.Empty(t, p.mustFinish().Finished)
	})
}

func TestAMigrationHasOneMode(t *testing.T) {
	p := orders(t)
	p.options.Offsets = ""
	_, err := p.try()
	require.ErrorContains(t, err, "a new migration needs --offsets")
	p.options.Offsets = migrate.Translated
	p.run()
	p.options.Offsets = ""
	require.Empty(t, p.run().Findings, "only a new migration needs the mode")
	_, err = p.same().try()
	require.ErrorContains(t, err, "was started with --offsets translated")
	_, err = p.promote()
	require.ErrorContains(t, err, "use finish")

	p.target = start(t)
	p.run()
	p.options.Offsets = migrate.Translated
	_, err = p.try()
	require.ErrorContains(t, err, "was started with --offsets same")
}

func TestSameOffsetsNeverFallBack(t *testing.T) {
	t.Parallel()
	p := ordersBetween(t, start(t), start(t, gatewaytest.Iggy(iggytest.StandIn(t, iggytest.At(iggytest.V08)).Address(), "kafka"))).same()
	_, err := with(p, p.target.Client, func(m *migrate.Migration) (*migrate.Plan, error) { return m.Plan(t.Context(), false) })
	require.ErrorContains(t, err, "needs Iggy 0.9 or later")
	_, err = p.try()
	require.ErrorContains(t, err, "--offsets same needs a gateway")
	topics, err := p.target.Admin.ListTopics(t.Context())
	require.NoError(t, err)
	require.Empty(t, topics)

	p.target = start(t)
	p.target.Create(t, "orders", 1)
	require.Contains(t, p.fail(), "is not a mirror")
}

func TestCopyOfAMirror(t *testing.T) {
	first := mirrored(t)
	for _, offsets := range []migrate.Offsets{migrate.Same, migrate.Translated} {
		p := newPair(t, first.target, start(t))
		p.options.Offsets = offsets
		p.run()
		p.mustFinish()
		migratetest.RequireMirror(t, first.source, p.target, "orders", "billing")
		require.False(t, p.isMirror("orders"))
	}
}

// A run, and then finish, is killed at each request that changes the target. That request arrives
// at once, or after the promotion.
func TestMirrorKillAtEveryStep(t *testing.T) {
	t.Parallel()
	target := startTarget(t)
	scene := scenes(t, target)
	for _, finish := range []bool{false, true} {
		for at, more := 1, true; more; at++ {
			for _, arrival := range []string{"soon", "late"} {
				scene(fmt.Sprint("finish-", finish, "-step-", at, "-", arrival), func(t *testing.T, p *pair, topic string) {
					if p.same().tapFinish = finish; finish {
						p.run()
						p.source.Produce(t, migratetest.Numbered(topic, 0, 20, 5)...)
						p.source.Commit(t, topic, topic, 0, 22)
					}
					var late []byte
					more = false
					_, _ = p.tapped(func(step int, request []byte, kill func()) bool {
						if step == at {
							late, more = request, true
							kill()
						}
						return step != at
					})
					if late != nil && arrival == "soon" {
						p.deliver(late)
					}
					if !finish {
						p.source.Produce(t, migratetest.Numbered(topic, 0, 20, 5)...)
						p.source.Commit(t, topic, topic, 0, 22)
						require.Empty(t, p.run().Findings)
					}
					require.Empty(t, p.mustFinish().Findings)
					if late != nil && arrival == "late" {
						p.deliver(late)
					}
					migratetest.RequireMirror(t, p.source, target, topic, topic, topic+"-lagging")
					require.False(t, p.isMirror(topic))
					require.True(t, p.status().Safe)
				})
			}
		}
	}
}

func TestTwoRunsImportAtOnce(t *testing.T) {
	p := sameOrders(t)
	p.source.Create(t, "live", 2)
	stopProducing := p.source.KeepProducing(t, "live")
	var runs sync.WaitGroup
	for range 3 {
		runs.Go(func() {
			if _, err := p.try(); err != nil {
				assert.ErrorContains(t, err, "another run has taken over")
			}
		})
	}
	runs.Wait()
	stopProducing()
	p.run()
	migratetest.RequireMirror(t, p.source, p.target, "live")
}

func TestMirrorOfATruncatedSource(t *testing.T) {
	t.Parallel()
	var on atomic.Bool
	p := ordersBetween(t, start(t, whileOn(&on, "value 9", func(r *plugin.Record) error { r.Value = []byte("new"); return nil })), startTarget(t)).same()
	p.run()
	on.Store(true)
	p.source.Produce(t, migratetest.Numbered("orders", 0, 10, 5)...)
	require.Equal(t, "stopped", p.status().Topics[0].State)
	require.Contains(t, p.fail(), "offset 9 has changed")
	on.Store(false)
	require.Contains(t, p.refusedFinish(), "offset 9 has changed")
	require.Len(t, p.target.Read(t, "orders")[0], 10)
}

func TestStaleMirror(t *testing.T) {
	t.Parallel()
	p := missedTombstone(t, migrate.Same, startTarget(t))
	require.Contains(t, p.fail(), "error: orders/0: the source has removed tombstones")
	require.Equal(t, "stale", p.status().Topics[0].State)
	require.True(t, p.mustPromote().Topics[0].Stale)
}

func TestVerifyComparesOffsets(t *testing.T) {
	t.Parallel()
	for policy, want := range map[string]string{"delete": "offset 8 is missing on the target", "compact": "no later record replaces it"} {
		var on atomic.Bool
		p := ordersBetween(t, start(t), startTarget(t, whileOn(&on, "value 8", hide)), "cleanup.policy="+policy).same()
		p.run()
		on.Store(true)
		verified, err := p.verify()
		require.ErrorIs(t, err, migrate.ErrDifferent)
		require.Len(t, verified.Topics[0].Examples, 1)
		require.Contains(t, verified.Topics[0].Examples[0], want)
	}
}

func TestSourceDeletesBeforeTheMirrorHasIt(t *testing.T) {
	p := mirrored(t)
	p.source.Produce(t, migratetest.Numbered("orders", 0, 10, 10)...)
	p.source.Trim(t, "orders", 0, 13)
	require.EqualValues(t, 3, p.run().DeletedBeforeCopy)
	require.EqualValues(t, 3, p.run().DeletedBeforeCopy)
	migratetest.RequireMirror(t, p.source, p.target, "orders", "billing")
}

func TestMirrorKeepsWhatItsOwnGroupsHaveNotRead(t *testing.T) {
	p := mirrored(t)
	p.target.Commit(t, "local", "orders", 0, 6)
	p.source.Trim(t, "orders", 0, 8)
	require.Contains(t, text(p.run().Findings), "group local: it is active on the target, which keeps")
	require.EqualValues(t, 6, p.target.Read(t, "orders")[0][0].Offset, "billing is only a copy, and holds nothing")
	p.target.Commit(t, "local", "orders", 0, 10)
	p.run()
	migratetest.RequireMirror(t, p.source, p.target, "orders")
}

func TestSourceGoesOnAfterThePromotion(t *testing.T) {
	p := mirrored(t)
	p.mustFinish()
	p.source.Commit(t, "billing", "orders", 0, 6)
	setConfig(t, p.source, "retention.ms", "123456789")
	status := p.status()
	require.True(t, status.Diverged)
	require.Equal(t, "diverged", status.Groups[0].State)
	require.Contains(t, p.refusedFinish(), "offset 6 of orders/0")

	// The target's own records do not hide those of the source.
	p.target.Produce(t, migratetest.Numbered("orders", 0, 100, 5)...)
	p.source.Produce(t, migratetest.Numbered("orders", 0, 10, 2)...)
	require.Equal(t, "diverged", p.status().Topics[0].State)
	require.Empty(t, p.ready())
	require.Contains(t, p.fail(), "offsets 10 to 11 of partition 0")
	require.Len(t, p.target.Read(t, "orders")[0], 15)
	require.EqualValues(t, 4, p.target.Committed(t, "billing", "orders", 0).At)
	require.NotEqual(t, "123456789", p.target.Configs(t, "orders")["retention.ms"])
}

func TestGroupThatSwitchedBeforeItsLastCommitWasCopied(t *testing.T) {
	p := mirrored(t)
	p.source.Commit(t, "billing", "orders", 0, 6)
	p.target.Commit(t, "billing", "orders", 0, 9)
	p.mustFinish()
	require.True(t, p.status().Safe)
	p.source.Commit(t, "billing", "orders", 0, 7)
	require.True(t, p.status().Diverged)
}

func TestFinishWaitsForTheSourcesClients(t *testing.T) {
	p := mirrored(t)
	leave := join(t, p.source, "billing")
	require.Empty(t, p.ready())
	require.Contains(t, p.refusedFinish(), "the group billing is active on the source")

	waiting, finished := make(chan string, 100), make(chan error)
	go func() {
		_, err := with(p, p.target.Client, func(m *migrate.Migration) (*migrate.Summary, error) {
			return m.Finish(t.Context(), migrate.RunOptions{Wait: true, MaxQuiet: time.Millisecond, Found: func(f migrate.Finding) { waiting <- f.Message }})
		})
		finished <- err
	}()
	require.Contains(t, <-waiting, "waiting: the group billing")
	early, produced := &kgo.Record{Topic: "orders", Value: []byte("early")}, make(chan error)
	p.target.NewClient(t, kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond })).
		Produce(context.WithoutCancel(t.Context()), early, func(_ *kgo.Record, err error) { produced <- err })
	p.source.Produce(t, migratetest.Numbered("orders", 0, 10, 5)...)
	p.source.Commit(t, "other", "orders", 0, 15)
	leave()
	require.NoError(t, <-finished)
	require.NoError(t, <-produced)
	require.EqualValues(t, 15, early.Offset)
	require.EqualValues(t, 15, p.target.Committed(t, "other", "orders", 0).At)
	require.Len(t, p.ready(), 3)
}
