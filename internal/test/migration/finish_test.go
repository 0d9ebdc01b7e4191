package migration

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
)

func TestFinishRefusesAStaleTopic(t *testing.T) {
	t.Parallel()
	p := missedTombstone(t, migrate.Same, startTarget(t))
	found := p.refusedFinish()
	require.Contains(t, found, "not promoted: the topic is stale")
	require.Contains(t, found, "finish has ended any run that was going")
	require.True(t, p.isMirror("orders"))
	_, err := p.verify()
	require.ErrorIs(t, err, migrate.ErrDifferent)

	p.options.AcceptedKinds = []string{"retention"}
	p.refusedFinish()
	p.options.AcceptedKinds = []string{"stale"}
	summary := p.mustFinish()
	require.Equal(t, []string{"orders"}, summary.Finished)
	require.Contains(t, text(summary.Findings), "warning: orders/0: the source has removed tombstones")
}

// The source keeps its one segment, whatever retention.bytes says. Iggy would not.
func TestPromotionKeepsWhatTheSourceKeeps(t *testing.T) {
	t.Parallel()
	p := ordersBetween(t, start(t), start(t, onIggy(t)), "retention.bytes=20000", "segment.bytes=2000000").same()
	value := make([]byte, 50_000)
	_, _ = rand.Read(value)
	p.source.Produce(t, &kgo.Record{Topic: "orders", Value: value})
	require.Contains(t, text(p.plan().Findings), "more than retention.bytes=20000")
	p.run()
	require.ErrorContains(t, p.status().Ready(migrate.StepFinish), "retention.bytes=20000 would delete records")
	require.Contains(t, p.refusedFinish(), "not promoted: retention.bytes=20000 would delete records")
	require.Contains(t, text(p.mustPromote().Findings), "retention.bytes is raised from 20000 to 205")
	require.Regexp(t, `^205\d{4}$`, p.target.Configs(t, "orders")["retention.bytes"])
}

func TestPromoteDoesNotWaitForAnOfflinePartition(t *testing.T) {
	t.Parallel()
	var offline atomic.Bool
	p := ordersBetween(t, start(t), startTarget(t,
		editing("bounds", func(_ *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse) {
			if offline.Load() && resp.Topics[0].Topic == "orders" {
				resp.Topics[0].Partitions[0].ErrorCode = kerr.LeaderNotAvailable.Code
			}
		}),
		editing("epochs", func(_ *kmsg.OffsetForLeaderEpochRequest, resp *kmsg.OffsetForLeaderEpochResponse) {
			if offline.Load() {
				resp.Topics[0].Partitions[0].ErrorCode = kerr.LeaderNotAvailable.Code
			}
		}))).same()
	p.run()
	offline.Store(true)
	p.options.Timeout = time.Hour
	promotion := p.mustPromote()
	require.Contains(t, text(promotion.Findings), "warning: orders/0: its offsets cannot be listed")
	require.Zero(t, promotion.Topics[0].Complete)
	require.False(t, p.isMirror("orders"))
	offline.Store(false)
	require.Equal(t, "finished", p.status().Topics[0].State)
}

// Both topics have been quiet since finish began. The records of one were ten minutes apart.
func TestFinishWaitsLongerForASlowProducer(t *testing.T) {
	t.Parallel()
	p := newPair(t, start(t), startTarget(t)).same()
	now := time.Now()
	for topic, gap := range map[string]time.Duration{"busy": 100 * time.Millisecond, "slow": 10 * time.Minute} {
		p.source.Create(t, topic, 1)
		var records []*kgo.Record
		for ago := 20 * time.Minute; ago >= 0; ago -= gap {
			records = append(records, &kgo.Record{Topic: topic, Timestamp: now.Add(-ago)})
		}
		p.source.Produce(t, records...)
	}
	p.run()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	found, finished := make(chan migrate.Finding, 100), make(chan *migrate.Summary)
	go func() {
		summary, _ := with(p, p.target.Client, func(m *migrate.Migration) (*migrate.Summary, error) {
			return m.Finish(ctx, migrate.RunOptions{Wait: true, MaxQuiet: time.Hour, Found: func(f migrate.Finding) { found <- f }})
		})
		finished <- summary
	}()
	for f := range found {
		if f.Subject == "slow" {
			require.Regexp(t, `^waiting: .*, so it must be quiet for (3[89]m|40m|1h)`, f.Message)
			break
		}
	}
	migratetest.Await(t, "the busy topic", func() bool { return !p.isMirror("busy") })
	p.source.Produce(t, &kgo.Record{Topic: "slow"})
	migratetest.Await(t, "the next record", func() bool { return len(p.target.Read(t, "slow")[0]) == 4 })
	require.True(t, p.isMirror("slow"))
	cancel()
	summary := <-finished
	require.Equal(t, []string{"busy"}, summary.Finished)
	require.Contains(t, text(summary.Findings), "finish has ended any run")
}

func TestFinishOfOneStageSaysThatTheOthersAreNotCopied(t *testing.T) {
	t.Parallel()
	p := ordersBetween(t, start(t), startTarget(t)).same()
	p.source.Create(t, "later", 1)
	p.run()
	p.options.Selection.TopicPatterns = []string{"orders"}
	require.Contains(t, text(p.mustFinish().Findings), "finish has ended any run")
	p.options.Selection.TopicPatterns = []string{"later"}
	require.Empty(t, p.mustFinish().Findings)
}
