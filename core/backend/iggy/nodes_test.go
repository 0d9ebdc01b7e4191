package iggy

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/health/restartcheck"
	"github.com/iggykafka/gateway/internal/test/vsrtest"
	"github.com/iggykafka/gateway/internal/test/wiretest"
)

// awaitVerdict waits until the check before a restart has a result with some text.
func (b *box) awaitVerdict(safe bool, reason string) {
	b.Helper()
	require.Eventually(b, func() bool {
		v := b.store.CheckRestart(b.Context())
		return v.Safe == safe && strings.Contains(strings.Join(v.Reasons, "\n"), reason)
	}, soon, 10*time.Millisecond, reason)
}

func TestRestartIsSafeOnlyWhileEveryReplicaHasCaughtUp(t *testing.T) {
	t.Parallel()
	cluster := iggytest.FakeClusterAt(t, iggytest.V010)
	b := newBox(t, seeds{address: cluster.Address()}, func(c *Config) { c.RequestTimeout = time.Second })
	p := b.create("t")
	b.insistOn(p, recordtest.Values("first"))
	b.awaitVerdict(true, "are in sync")
	require.Empty(t, b.store.ClusterCauses())

	cluster.Elect(0)
	catchUp := cluster.Lag(2) // Iggy still calls it in sync
	b.insistOn(p, recordtest.Values("second"))
	b.awaitVerdict(false, "/t/0 (on n2)")
	catchUp()
	b.awaitVerdict(true, "are in sync")

	cluster.Nodes()[2].Kill()
	b.awaitVerdict(false, "cannot reach Iggy's node n2")
	require.Equal(t, problem.StorageNodeDown, b.store.ClusterCauses()[0].Kind)
	cluster.Nodes()[2].Start()
	b.awaitVerdict(true, "are in sync")
}

func TestSingleServerNeverAllowsARestart(t *testing.T) {
	t.Parallel()
	b, _ := newBox010(t)
	require.Equal(t, restartcheck.NoCluster, b.store.CheckRestart(t.Context()))
	require.Empty(t, b.store.ClusterCauses())
}

func TestStoreIsUnreadyWhileTheJournalIsRefused(t *testing.T) {
	t.Parallel()
	b, server := newBox010(t, func(c *Config) { c.RequestTimeout, c.LeaseTime = time.Second, time.Second })
	topics, err := b.store.server.Topics(t.Context(), b.store.cfg.InternalStream)
	require.NoError(t, err)
	serve := refuseTopic(server, topics[0].Name, wiretest.SendMessages, wiretest.PollMessages, vsrtest.DeleteConsumerOffset)
	require.Eventually(t, func() bool { return b.store.journalFailure() != nil }, soon, time.Millisecond)
	require.ErrorContains(t, b.store.Healthy(t.Context()), "keeps refusing the journal")
	serve()
	require.Eventually(t, func() bool { return b.store.Healthy(t.Context()) == nil }, soon, time.Millisecond)
}
