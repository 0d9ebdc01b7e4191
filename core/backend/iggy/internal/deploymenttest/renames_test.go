//go:build synctests

package deploymenttest

import (
	"errors"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/groups/share/window"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/internal/test/txntest"
)

// site is a deployment with a native client and the topic "t", of which p is the last partition.
// With several gateways, leader leads p and is not the controller.
type site struct {
	*cluster
	native             *iggytest.Native
	controller, leader *node
	p                  backend.Partition
}

// eachSite runs a test with one gateway and with two, on the fake and the real server of each version.
func eachSite(t *testing.T, versions []iggytest.Version, test func(*testing.T, *site)) {
	t.Helper()
	for _, mode := range []sim.Mode{sim.Single, sim.Active} {
		t.Run(string(mode), func(t *testing.T) {
			eachOf(t, versions, func(t *testing.T, c *cluster) { test(t, newSite(c, mode)) }, func(s *sim.Spec) { s.Mode = mode })
		})
	}
}

// eachFakeSite is eachSite for a test that controls the fake server.
func eachFakeSite(t *testing.T, versions []iggytest.Version, test func(*testing.T, *site)) {
	t.Helper()
	for _, mode := range []sim.Mode{sim.Single, sim.Active} {
		for _, version := range versions {
			t.Run(string(mode)+"/"+string(version), func(t *testing.T) {
				simulate(t, func(t *testing.T, c *cluster) { test(t, newSite(c, mode)) }, on(version), func(s *sim.Spec) { s.Mode = mode })
			})
		}
	}
}

func newSite(c *cluster, mode sim.Mode) *site {
	s := &site{cluster: c, native: c.Native(), controller: c.add()}
	s.leader, s.p = s.controller, s.controller.create("t", 2, "max.message.bytes", "5000")[1]
	if mode == sim.Active {
		s.leader = c.add()
		s.leader.take(s.p)
	}
	return s
}

var (
	allVersions     = []iggytest.Version{iggytest.V08, iggytest.V09, iggytest.V010}
	purgingVersions = allVersions[:2]
)

// restart stops all gateways gracefully, calls meanwhile, and starts them again.
func (s *site) restart(meanwhile func()) {
	s.t.Helper()
	s.leader.Stop()
	s.controller.Stop()
	meanwhile()
	s.controller.start()
	s.leader.start()
}

// awaitTopic waits until every gateway has a topic under a name, or none for uuid.Nil.
func (s *site) awaitTopic(name string, id uuid.UUID) {
	s.t.Helper()
	for _, n := range s.all() {
		s.Await("a change of topic "+name, func() bool {
			topic, err := n.store().Topic(s.t.Context(), name)
			return topic.ID == id && (err == nil || errors.Is(err, backend.ErrUnknownTopic))
		})
	}
}

// populate gives p an aborted and a committed record, a log start and a committed offset.
func (s *site) populate() *transactor {
	s.t.Helper()
	producer := s.controller.initProducer()
	s.leader.insist(s.p, by(-1, -1, "deleted").At(time.Now().UnixMilli()))
	for _, value := range []string{"aborted", "committed"} {
		producer.produce(s.leader, s.p, value)
		producer.end(value == "committed")
	}
	s.awaitDecided()
	_, err := s.leader.store().DeleteRecords(s.t.Context(), s.p, 1)
	require.NoError(s.t, err)
	s.commit(4)
	return producer
}

func (s *site) commit(offset int64) {
	s.t.Helper()
	commit := backend.Commit{Partition: s.p, CommittedOffset: backend.CommittedOffset{Offset: offset, CommitTime: time.Now()}}
	require.NoError(s.t, s.controller.store().CommitOffsets(s.t.Context(), "g", []backend.Commit{commit}))
}

func (s *site) awaitDecided() {
	s.t.Helper()
	s.Await("the markers", func() bool {
		stable, err := as[backend.Transactions](s.leader).Stable(s.t.Context(), s.p)
		return err == nil && stable.LastStable == stable.End
	})
}

func (s *site) committedValues() []string {
	s.t.Helper()
	s.awaitDecided()
	return txntest.Consume(s.t, s.leader.store(), s.p, 1<<20)
}

func (s *site) offsets() map[backend.Partition]backend.CommittedOffset {
	s.t.Helper()
	offsets, err := s.controller.store().FetchOffsets(s.t.Context(), "g", nil)
	require.NoError(s.t, err)
	return offsets
}

// requireIntact checks the state of populate, under a name.
func (s *site) requireIntact(name string) {
	s.t.Helper()
	s.awaitTopic(name, s.p.Topic)
	topic, err := s.leader.store().Topic(s.t.Context(), name)
	require.NoError(s.t, err)
	require.Equal(s.t, "5000", topic.Overrides["max.message.bytes"])
	require.Equal(s.t, []string{"committed"}, s.committedValues())
	require.EqualValues(s.t, 4, s.offsets()[s.p].Offset)
}

func (s *site) keeps() bool {
	kept, err := as[backend.KeptTopics](s.controller).KeepsTopic(s.t.Context(), s.p.Topic)
	require.NoError(s.t, err)
	return kept
}

// discard asks a gateway that may not be the controller to discard the state of p's topic.
func (s *site) discard() error {
	request := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 60_000, TopicNames: []string{backend.KeptPrefix + s.p.Topic.String()}}
	return kerr.ErrorForCode(ask[*kmsg.DeleteTopicsResponse](s.leader, request).Topics[0].ErrorCode)
}

func TestStateOutlastsARenamedStream(t *testing.T) {
	eachSite(t, allVersions, func(t *testing.T, s *site) {
		s.populate()
		require.NoError(t, s.native.RenameStream("kafka", "other"))
		s.awaitTopic("t", uuid.Nil)
		require.Empty(t, s.offsets())
		s.Await("the warning", func() bool { return s.controller.warned("kafka/t (kept:" + s.p.Topic.String()) })
		require.NoError(t, s.native.RenameStream("other", "kafka"))
		s.requireIntact("t")
		require.ErrorIs(t, s.discard(), kerr.UnknownTopicOrPartition, "it has returned")

		s.restart(func() {
			require.NoError(t, s.native.RenameStream("kafka", "planned"))
			require.NoError(t, s.native.RenameTopic("planned", "t", "u"))
			for _, n := range s.all() {
				n.Config.Iggy.Stream, n.Config.Iggy.AcceptChanges = "planned", "iggy.stream"
			}
		})
		s.requireIntact("u")
	})
}

// The successor has the name and the number of the absent topic.
func TestKeptStateBlocksNothingAndAttachesToNothingElse(t *testing.T) {
	eachSite(t, allVersions, func(t *testing.T, s *site) {
		s.populate()
		s.restart(func() { require.NoError(t, s.native.RenameStream("kafka", "other")) })
		successor := s.controller.create("t", 2)[1]
		require.NotEqual(t, s.p.Topic, successor.Topic)
		require.Zero(t, s.leader.insist(successor, by(-1, -1, "new")).BaseOffset)
		require.Equal(t, []string{"new"}, s.leader.values(successor))
		require.Empty(t, s.offsets())

		require.NoError(t, s.native.RenameStream("kafka", "successor"))
		require.NoError(t, s.native.RenameStream("other", "kafka"))
		s.requireIntact("t")
		s.restart(func() {
			for _, n := range s.all() {
				n.Config.Iggy.TopicMap = "second=successor/t"
			}
		})
		s.requireIntact("t")
		s.awaitTopic("second", successor.Topic)
	})
}

func TestStateGoesWithProofOrConsent(t *testing.T) {
	eachSite(t, allVersions, func(t *testing.T, s *site) {
		s.populate()
		require.NoError(t, s.native.RenameStream("kafka", "other"))
		s.awaitTopic("t", uuid.Nil)
		require.True(t, s.keeps())
		require.NoError(t, s.discard())
		require.False(t, s.keeps())
		require.ErrorIs(t, s.discard(), kerr.UnknownTopicOrPartition)

		require.NoError(t, s.native.RenameStream("other", "kafka"))
		s.awaitTopic("t", s.p.Topic)
		require.Empty(t, s.offsets())
		require.Equal(t, "deleted", s.leader.values(s.p)[0], "the records are untouched")

		s.restart(func() { require.NoError(t, s.native.DeleteTopic("kafka", "t")) })
		s.Await("the proof of the deletion", func() bool {
			s.awaitTopic("t", uuid.Nil)
			return !s.keeps()
		})
	})
}

// Without its own marker, the producer's next one would decide a transaction.
func TestTransactionEndsWhileItsTopicIsAbsent(t *testing.T) {
	eachSite(t, allVersions, func(t *testing.T, s *site) {
		producer := s.controller.initProducer()
		for _, value := range []string{"aborted", "committed"} {
			producer.produce(s.leader, s.p, value)
			require.NoError(t, s.native.RenameStream("kafka", "other"))
			s.awaitTopic("t", uuid.Nil)
			producer.end(value == "committed")
			s.Await("the end of the transaction", func() bool {
				request := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{transactionalID}}
				state := ask[*kmsg.DescribeTransactionsResponse](s.controller, request).TransactionStates[0].State
				return state == "CompleteAbort" || state == "CompleteCommit"
			})
			s.commit(4) // as the transaction does with its offsets
			require.NoError(t, s.native.RenameStream("other", "kafka"))
			s.awaitTopic("t", s.p.Topic)
			s.leader.bounds(s.p)
		}
		s.requireIntact("t")
	})
}

func TestShareStateOutlastsARenamedStream(t *testing.T) {
	simulateQueue(t, func(t *testing.T, q *queue) {
		q.one.produce("a", "b")
		q.one.acquires("[{{0 1} 1}]")
		require.NoError(t, q.one.ack(0, 0, window.Accept))
		native := q.Native()
		require.NoError(t, native.RenameStream("kafka", "other"))
		time.Sleep(2 * time.Minute)
		require.Len(t, q.entries(), 2)
		require.NoError(t, native.RenameStream("other", "kafka"))
		time.Sleep(slack)
		require.Equal(t, "[0: 1+1][1: 0+0]", q.offsets())
	})
}
