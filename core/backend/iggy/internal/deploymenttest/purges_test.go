//go:build synctests

package deploymenttest

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func (n *node) warned(text string) bool { return strings.Contains(n.Warnings(), text) }

// refill is more than populate writes.
var refill = strings.Fields("n0 n1 n2 n3 n4 n5 n6 n7")

// emptyings are the ways in which a native client empties the last partition of "t".
var emptyings = map[string]func(*site){
	"purge": func(s *site) { require.NoError(s.t, s.native.PurgeTopic("kafka", "t")) },
	"recreation": func(s *site) {
		require.NoError(s.t, s.native.DeletePartitions("kafka", "t", 1))
		require.NoError(s.t, s.native.AddPartitions("kafka", "t", 1))
	},
}

func eachEmptying(t *testing.T, test func(t *testing.T, s *site, empty func())) {
	t.Helper()
	for name, empty := range emptyings {
		t.Run(name, func(t *testing.T) {
			eachSite(t, purgingVersions, func(t *testing.T, s *site) {
				test(t, s, func() {
					empty(s)
					s.awaitEmpty()
				})
			})
		})
	}
}

func (s *site) awaitEmpty() {
	s.t.Helper()
	s.Await("an empty log", func() bool {
		polled, err := s.native.Poll("kafka", "t", 1, 0, 1)
		return err == nil && polled.Current == 0 && len(polled.Messages) == 0
	})
}

func (s *site) refill() { require.NoError(s.t, s.native.Send("kafka", "t", 1, refill...)) }

// awaitLoss waits until p is refused, and returns what it has lost.
func (s *site) awaitLoss() (loss backend.Loss) {
	s.t.Helper()
	s.Await("the refusal", func() bool {
		loss, _ = as[backend.LossRecovery](s.leader).PendingLoss(s.t.Context(), s.p)
		return !loss.Empty()
	})
	return loss
}

// requireRefused checks that p stays refused after a poll, and that all its old records count as lost.
func (s *site) requireRefused() {
	s.t.Helper()
	require.Zero(s.t, s.awaitLoss().From)
	require.ErrorIs(s.t, s.leader.append(s.p, recordtest.Values("rejected")).Err, backend.ErrStorage)
	_, _, err := s.leader.store().Read(s.t.Context(), backend.Read{Partition: s.p, Offset: 5, MaxBytes: 1 << 20})
	require.ErrorIs(s.t, err, backend.ErrStorage)
}

func (s *site) accept() {
	s.t.Helper()
	loss, err := as[backend.LossRecovery](s.controller).AcceptLoss(s.t.Context(), s.p, "User:admin")
	require.NoError(s.t, err)
	require.False(s.t, loss.Empty())
}

func TestLossStaysUntilItIsAccepted(t *testing.T) {
	eachEmptying(t, func(t *testing.T, s *site, empty func()) {
		s.populate()
		empty()
		require.Equal(t, backend.Loss{To: 5, MaySkip: strings.Contains(t.Name(), string(iggytest.V09))}, s.awaitLoss())
		s.refill()
		s.requireRefused()
		if s.leader != s.controller {
			s.controller.take(s.p)
			s.requireRefused()
			require.EqualValues(t, 1, s.controller.metric("iggy_refused_partitions"))
		}
		s.restart(func() {})
		s.requireRefused()

		s.accept()
		require.Equal(t, refill, s.committedValues())
		s.restart(func() {})
		require.Equal(t, refill, s.committedValues())
	})
}

func TestLossIsFoundAfterTheLogHasGrownAgain(t *testing.T) {
	eachEmptying(t, func(t *testing.T, s *site, empty func()) {
		s.populate()
		s.restart(func() {
			empty()
			s.refill()
		})
		s.requireRefused()
		s.accept()
		require.Equal(t, refill, s.committedValues())

		// Now the old messages are native ones too, with the same ids, and the gateways run.
		empty()
		s.refill()
		s.requireRefused()
	})
}

// The gateway's own batch must not hide the purge.
func TestLossIsFoundWhenAProducerRefillsTheLog(t *testing.T) {
	eachSite(t, purgingVersions, func(t *testing.T, s *site) {
		s.leader.insist(s.p, recordtest.Values("a", "b"))
		require.NoError(t, s.native.PurgeTopic("kafka", "t"))
		s.awaitEmpty()
		require.Error(t, s.leader.append(s.p, recordtest.Values(refill...)).Err)
		s.requireRefused()
	})
}

// The partition goes before any checkpoint has stored how far groups may have read.
func TestPartitionThatReturnsLaterIsRefused(t *testing.T) {
	eachSite(t, allVersions, func(t *testing.T, s *site) {
		s.leader.insist(s.p, recordtest.Values("a", "b"))
		require.NoError(t, s.native.DeletePartitions("kafka", "t", 1))
		s.Await("the partition to go", func() bool {
			topic, err := s.leader.store().Topic(t.Context(), "t")
			return err == nil && topic.Partitions == 1
		})
		s.restart(func() {
			require.NoError(t, s.native.AddPartitions("kafka", "t", 1))
			s.awaitEmpty()
			s.refill()
		})
		s.requireRefused()
		s.accept()
		require.Equal(t, refill, s.committedValues())
	})
}

func TestWaitingGroupSkipsNothingAfterAPurge(t *testing.T) {
	for _, version := range purgingVersions {
		simulateEach(t, emptyings, func(t *testing.T, c *cluster, empty func(*site)) {
			s := &site{cluster: c, native: c.Native(), controller: c.add()}
			s.leader, s.p = s.controller, s.controller.create("t", 2)[1]
			s.leader.insist(s.p, recordtest.Values("a", "b", "c").At(time.Now().UnixMilli()))
			client := c.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
			defer client.Close()
			poll := func() (values []string) {
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				for ctx.Err() == nil {
					client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
				}
				return values
			}
			require.Equal(t, []string{"a", "b", "c"}, poll())
			empty(s)
			s.refill()
			require.Empty(t, poll())
			results, err := kadm.NewClient(client).ElectLeaders(t.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {1: {}}})
			require.NoError(t, errors.Join(err, results["t"][1].Err))
			require.Equal(t, refill, poll(), "Iggy %s", version)
		}, on(version))
	}
}
