package migration

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/feature/migrate"
)

// The group's copied offset in the blocked topic must not count as one of its own.
func TestBlockedTopicDoesNotCostAnotherItsLastCommits(t *testing.T) {
	p := mirrored(t)
	p.source.Create(t, "old", 1)
	p.source.Commit(t, "billing", "old", 0, 0)
	p.run()
	p.source.Delete(t, "old")
	p.source.Create(t, "old", 1)
	p.source.Commit(t, "billing", "orders", 0, 7)

	summary, err := p.finish()
	require.ErrorIs(t, err, migrate.ErrIncomplete)
	require.Equal(t, []string{"orders"}, summary.Finished)
	require.EqualValues(t, 7, p.target.Committed(t, "billing", "orders", 0).At)
}

func TestTopicStaysAMirrorWhileAGroupIsBeyondItsEnd(t *testing.T) {
	p := mirrored(t)
	p.source.Create(t, "refunds", 1)
	p.run()
	member := p.target.NewClient(t, kgo.ConsumerGroup("ahead"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	require.NoError(t, member.PollFetches(t.Context()).Err())
	require.NoError(t, member.CommitRecords(t.Context(), &kgo.Record{Topic: "orders", Offset: 24, LeaderEpoch: -1}))

	promotion, err := p.promote()
	require.ErrorIs(t, err, migrate.ErrNotPromoted)
	require.Equal(t, [2]string{"failed", "promoted"}, [2]string{promotion.Topics[0].Action, promotion.Topics[1].Action})
	require.True(t, p.isMirror("orders"))

	member.Close()
	p.mustPromote()
	require.False(t, p.isMirror("orders"))
	require.EqualValues(t, 10, p.target.Committed(t, "ahead", "orders", 0).At)
}

// After the promotion, no run would give a deleted group its offsets back.
func TestAdviceForAGroupThatIsBehindInAPromotedTopic(t *testing.T) {
	p := mirrored(t)
	p.source.Commit(t, "billing", "orders", 0, 8)
	p.target.Commit(t, "billing", "orders", 0, 5)
	require.Contains(t, p.status().Groups[0].Detail, "delete it on the target")
	p.mustFinish()
	require.Contains(t, p.status().Groups[0].Detail, "reset it on the target")
}
