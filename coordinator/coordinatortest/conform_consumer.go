package coordinatortest

import (
	"math"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
)

// consumers returns the coordinator under test as a ConsumerGroups. It skips the test if the
// coordinator does not implement that interface.
func (s *suite) consumers() coordinator.ConsumerGroups {
	groups, ok := coordinator.As[coordinator.ConsumerGroups](s.Coordinator)
	if !ok {
		s.Skip("the coordinator does not implement ConsumerGroups")
	}
	return groups
}

// consumerHeartbeat sends a ConsumerGroupHeartbeat to the group "g", with a subscription to a topic
// that has two partitions. The epoch 0 joins the group. owned lists the partitions that the member
// reports as its own.
func (s *suite) consumerHeartbeat(member string, epoch int32, owned ...int32) coordinator.ConsumerHeartbeatResult {
	topic := coordinator.Topic{Name: "t", ID: uuid.UUID{1}, Partitions: 2}
	r := coordinator.ConsumerHeartbeatRequest{
		Group: "g", MemberID: member, Epoch: epoch, Topics: []string{"t"}, RebalanceTimeout: time.Minute,
		Owned: []coordinator.TopicPartitions{}, Catalog: &coordinator.Catalog{Version: 1, Topics: []coordinator.Topic{topic}},
	}
	if owned != nil {
		r.Owned = append(r.Owned, coordinator.TopicPartitions{ID: topic.ID, Partitions: owned})
	}
	return s.consumers().ConsumerHeartbeat(s.Context(), r)
}

// describeConsumer returns the description of the group "g". It names the group twice, to check
// that a repeated ID gives only one result.
func (s *suite) describeConsumer() coordinator.ConsumerDescription {
	unlimitedSize := coordinator.DescribeConsumersBudget{Limit: math.MaxInt64, Price: func(coordinator.ConsumerLengths) int64 { return 1 }}
	found, err := s.consumers().DescribeConsumers(s.Context(), []string{"g", "g"}, unlimitedSize)
	require.NoError(s, err)
	require.Len(s, found, 1)
	return found[0]
}

// consumerRules covers the consumer group protocol (KIP-848), which is the optional capability
// [coordinator.ConsumerGroups]. Each rule is a subtest of Conform, and runs in virtual time;
// conform.go has the helpers.
func consumerRules() rules {
	return rules{
		"a consumer group moves a partition after its revocation": func(s *suite) {
			s.openWithoutDelay()
			a := s.consumerHeartbeat("a", 0)
			require.Equal(s, []int32{0, 1}, a.Assignment[0].Partitions)
			require.Equal(s, s.cfg.ConsumerHeartbeatInterval, a.HeartbeatInterval)
			// Once "b" has joined, "a" is told to revoke one partition. "b" does not get it yet.
			b := s.consumerHeartbeat("b", 0)
			retained := s.consumerHeartbeat("a", a.Epoch, 0, 1).Assignment[0].Partitions
			require.Len(s, retained, 1)
			require.Empty(s, s.consumerHeartbeat("b", b.Epoch).Assignment)
			require.Equal(s, 1, s.Count().Groups[coordinator.Reconciling])
			// "a" confirms by reporting only the retained partition. "b" then gets the other one.
			require.Equal(s, b.Epoch, s.consumerHeartbeat("a", a.Epoch, retained...).Epoch)
			require.Equal(s, []int32{1 - retained[0]}, s.consumerHeartbeat("b", b.Epoch).Assignment[0].Partitions)
			require.Equal(s, coordinator.Stable, s.describeConsumer().State)
			require.Len(s, s.History(s.Context(), "g"), 2)
			require.EqualValues(s, 2, s.Count().Rebalances)
		},
		"a consumer group checks epochs": func(s *suite) {
			s.openWithoutDelay()
			epoch := s.consumerHeartbeat("a", 0).Epoch
			require.Equal(s, coordinator.FencedMemberEpoch, s.consumerHeartbeat("a", epoch+1).Code)
			for sent, want := range map[int32]coordinator.Code{epoch: coordinator.None, epoch + 1: coordinator.StaleMemberEpoch} {
				require.Equal(s, want, s.CheckCommit(s.Context(), coordinator.HeartbeatRequest{Group: "g", MemberID: "a", Generation: sent}))
				require.Equal(s, want, s.consumers().CheckFetch(s.Context(), "g", "a", sent))
			}
		},
		"a consumer group is listed with its type": func(s *suite) {
			s.openWithoutDelay()
			s.consumerHeartbeat("a", 0)
			want := []coordinator.Listing{{Group: "g", ProtocolType: "consumer", State: coordinator.Stable, Type: coordinator.TypeConsumer}}
			require.Equal(s, want, s.List(s.Context(), coordinator.Filter{}))
			require.Equal(s, want, s.List(s.Context(), coordinator.Filter{Types: []string{"Consumer"}, States: []string{"stable"}}))
			require.Empty(s, s.List(s.Context(), coordinator.Filter{Types: []string{"classic"}}))
			s.consumerHeartbeat("b", 0)
			require.Len(s, s.List(s.Context(), coordinator.Filter{States: []string{"Reconciling"}}), 1)
			require.Equal(s, coordinator.NonEmptyGroup, s.Remove(s.Context(), "g"))
		},
		"a consumer group returns its capacity": func(s *suite) {
			s.openWith(func(c *coordinator.Config) { c.MaxTotalMembers = 1 })
			s.consumerHeartbeat("a", 0)
			require.Equal(s, coordinator.CoordinatorNotAvailable, s.consumerHeartbeat("b", 0).Code)
			// Once the session of "a" has expired, "b" fits within the member limit.
			s.advanceTo(s.cfg.ConsumerSessionTimeout)
			require.Equal(s, coordinator.None, s.consumerHeartbeat("b", 0).Code)
			require.Equal(s, coordinator.None, s.consumerHeartbeat("b", coordinator.LeaveEpoch).Code)
			if s.traits.Keeps { // groups outlive their members
				require.Equal(s, coordinator.Empty, s.describeConsumer().State)
				require.Equal(s, coordinator.None, s.Remove(s.Context(), "g"))
			}
			require.Equal(s, coordinator.Dead, s.describeConsumer().State)
			require.Zero(s, s.Count().Members)
			require.Zero(s, s.Count().Bytes)
		},
	}
}
