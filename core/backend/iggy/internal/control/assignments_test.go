package control_test

import (
	"context"
	"maps"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/epochs"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

func TestJoinAndLeave(t *testing.T) {
	c, a := newCluster(t)
	topic := c.createTopic(6)
	c.settle(a)
	b := c.add(1)
	require.Equal(t, 3, c.settle(a, b))
	d := c.add(2)
	require.Equal(t, 2, c.settle(a, b, d))

	c.sync(d)
	p, membership := b.anyOwn(), d.View().Membership()
	require.Equal(t, backend.Leader{ID: 1, Epoch: b.View().Own()[p].Epoch}, d.View().Leader(p))
	require.Equal(t, backend.NoGateway, d.View().Leader(backend.Partition{Topic: topic, Index: 6}).ID)
	require.Equal(t, b.node.Address(), d.View().PeerAddress(1))
	require.Equal(t, []int32{2, 0}, []int32{membership.Self, membership.Controller})
	require.Len(t, membership.Gateways, 3)
	require.Equal(t, backend.Gateway{ID: 1, Endpoints: []backend.Endpoint{{Listener: "default", Host: "localhost", Port: 9001}}}, membership.Gateways[1])

	require.NoError(t, b.Leave(t.Context()))
	require.Contains(t, []int32{0, 2}, b.View().Leader(p).ID, "it can tell clients the new leader")
	require.Equal(t, 2, c.settle(a, d))
	d.Close(t.Context()) // without Leave
	require.Equal(t, 3, c.settle(a))

	require.NoError(t, a.Leave(t.Context()))
	require.Equal(t, backend.NoGateway, a.View().Leader(p).ID, "the last one releases to nobody")
	require.Len(t, c.add(2).View().Own(), 6, "Announce returns with the free partitions")
}

func TestTenGatewaysAndTenThousandPartitions(t *testing.T) {
	c, a := newCluster(t)
	all := []*gateway{a}
	for id := range int32(8) {
		all = append(all, c.add(1+id))
	}
	c.createTopic(10_000)
	require.Zero(t, c.settle(all...))
	all = append(all, c.add(9))
	require.Equal(t, 1000, c.settle(all...))

	resume := all[1].stick()
	defer resume()
	left := make(chan error, 1)
	go func() { left <- all[1].Leave(t.Context()) }()
	c.releasing(all[1])
	stopped := 0
	for _, a := range all[1].View().Own() {
		if a.Releasing {
			stopped++
		}
	}
	resume()
	require.Equal(t, 256, stopped, "the others keep serving meanwhile")
	require.NoError(t, <-left)
	require.Equal(t, 1000, c.settle(append(all[2:], a)...))

	writes := c.journal.writes.Load()
	require.NoError(t, c.controller.SetTopics(t.Context(), c.counts))
	c.sync(all[2])
	require.Equal(t, writes, c.journal.writes.Load())
}

func TestFailoverInTheMiddleOfAMove(t *testing.T) {
	c, a := newCluster(t)
	b, d := c.add(1), c.add(2)
	c.createTopic(12)
	c.settle(a, b, d)
	resume := b.stick()
	defer resume()
	e := c.add(3)
	c.releasing(b)
	held, orphan := b.View().Own(), a.anyOwn()

	c.failOver(d) // it assigns without SetTopics
	require.Eventually(t, func() bool { return b.View().Leader(orphan).ID > 0 }, timeout, tick)
	c.sync(b)
	for p, assignment := range held {
		require.Equal(t, assignment.Term, b.View().Own()[p].Term, "it has not released anything yet")
	}
	resume()
	require.Equal(t, backend.NoGateway, b.View().Membership().Controller)
	c.settle(b, d, e)
	require.NoError(t, c.controller.Ready(t.Context()))
	c.sync(b)
	require.EqualValues(t, 2, b.View().Membership().Controller)
}

func TestFailoverMovesOnlyTheControllersPartitions(t *testing.T) {
	c, a := newCluster(t)
	b, d := c.add(1), c.add(2)
	c.createTopic(12)
	c.settle(a, b, d)
	old := c.journal
	c.failOver(b)
	require.Equal(t, 4, c.settle(b, d))
	close(old.lost)
	<-a.Journal().Lost()
}

func TestCommitsWithUnknownOutcome(t *testing.T) {
	c, a := newCluster(t)
	c.createTopic(12)
	c.journal.unknown.Store(true)
	b, d := c.add(1), c.add(2)
	c.settle(a, b, d)
	require.NoError(t, b.Leave(t.Context()))
	b.Close(t.Context())
	c.settle(a, d)
}

// A Released that was delayed must not free a partition that has come back.
func TestDelayedRelease(t *testing.T) {
	c, a := newCluster(t)
	b := c.add(1)
	c.createTopic(6)
	c.settle(a, b)
	delayed := delay(c.link, protocol.Released)
	d := c.add(2)
	c.settle(a, b, d)
	require.NoError(t, d.Leave(t.Context()))
	require.NoError(t, a.Leave(t.Context()))
	c.settle(b)
	own := b.View().Own()
	require.ErrorIs(t, (<-delayed)(t.Context()), protocol.ErrOvertaken)
	require.NoError(t, b.Released(t.Context(), []backend.Partition{b.anyOwn()}), "nobody has asked for it")
	require.Equal(t, own, b.View().Own())
}

func TestTermsAndEpochsContinue(t *testing.T) {
	const epoch = math.MaxInt32 - 100 // above the clock
	old := backend.Partition{Topic: uuid.New()}
	c, a := newCluster(t, topicEntry(t, 0, old.Topic), metastore.SetNumber(metastore.KeyTerm, 41),
		journal.Change{Key: metastore.KeyEpoch, Value: epochs.History{{Epoch: epoch}}.Encode()})
	c.counts[old.Topic] = 1
	term, err := c.controller.NewTerm(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 42, term)
	created := backend.Partition{Topic: c.createTopic(1)}
	c.settle(a)
	before := a.View().Own()
	require.Greater(t, before[old].Term, term)
	require.EqualValues(t, epoch+1, before[old].Epoch)
	require.GreaterOrEqual(t, before[created].Epoch, int32(epoch), "a deleted topic may have had its name")

	require.NoError(t, a.RaiseEpoch(t.Context(), old))
	require.Equal(t, before[old].Term, a.View().Own()[old].Term)
	require.EqualValues(t, epoch+2, a.View().Leader(old).Epoch)
	require.Equal(t, string(epochs.History{{Epoch: epoch + 2}}.Encode()), get(c.journal, metastore.KeyEpoch))
	require.ErrorIs(t, a.RaiseEpoch(t.Context(), backend.Partition{Topic: old.Topic, Index: 1}), backend.ErrNotLeader)
}

func TestKeysGoAwayWithTheirTopic(t *testing.T) {
	c, a := newCluster(t)
	b := c.add(1)
	topic := c.createTopic(2)
	c.settle(a, b)
	key := metastore.PartitionKey(metastore.KeyFences, b.anyOwn())
	require.NoError(t, b.set(t.Context(), key, "\x01"))
	require.NoError(t, c.controller.SetTopics(t.Context(), nil))
	require.Len(t, metastore.TopicKeys(c.journal, topic), 3, "only the journal says that a topic is deleted")

	// The catalog has listed the keys to delete before these were stored.
	require.NoError(t, c.journal.Commit(t.Context(), []journal.Change{{Key: topicEntry(t, 0, topic).Key}}))
	require.Eventually(t, func() bool { return len(metastore.TopicKeys(c.journal, topic)) == 0 }, timeout, tick)
	require.NoError(t, b.set(t.Context(), key, "\x01"))
	require.NoError(t, c.controller.SetTopics(t.Context(), c.counts))
	require.Empty(t, metastore.TopicKeys(c.journal, topic))
	require.Empty(t, b.View().Own())
}

func TestRetire(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		j := newFakeJournal(protocol.NewBuilder().Content())
		require.NoError(t, control.Retire(t.Context(), j, zap.NewNop()))
		require.Zero(t, j.writes.Load())

		kept := metastore.SetNumber(metastore.KeyTerm, 7)
		require.NoError(t, j.Commit(t.Context(), []journal.Change{
			protocol.Member{Node: 0, Incarnation: uuid.New(), Lease: time.Hour, Promoted: true}.Set(),
			protocol.Member{Node: 1, Incarnation: uuid.New(), Lease: time.Minute}.Set(),
			protocol.Assignment{Term: 7}.Set(backend.Partition{Topic: uuid.New()}), kept,
		}))
		early, cancel := context.WithTimeout(t.Context(), time.Minute-1)
		defer cancel()
		require.ErrorIs(t, control.Retire(early, j, zap.NewNop()), backend.ErrUnavailable)
		require.Len(t, protocol.ReadMembers(j), 2)

		began := time.Now() // a fake clock
		require.NoError(t, control.Retire(t.Context(), j, zap.NewNop()))
		require.Less(t, time.Since(began), time.Hour, "the former controller's lease has ended already")
		require.Equal(t, map[string][]byte{kept.Key: kept.Value}, maps.Collect(j.Scan("")))
	})
}
