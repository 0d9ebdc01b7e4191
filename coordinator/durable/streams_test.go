package durable_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
)

// streamsRequest is a heartbeat of a member that runs nothing, in a group with two tasks.
func streamsRequest(member string, epoch int32) coordinator.StreamsHeartbeatRequest {
	none := []coordinator.Tasks{}
	r := coordinator.StreamsHeartbeatRequest{
		Group: "g", MemberID: member, Epoch: epoch, RebalanceTimeout: time.Minute,
		Owned:   &coordinator.TaskAssignment{Active: none, Standby: none, Warmup: none},
		Catalog: &coordinator.Catalog{Version: 1, Topics: []coordinator.Topic{{Name: "t", ID: uuid.UUID{1}, Partitions: 2}}},
	}
	if epoch == coordinator.JoinEpoch {
		r.Topology = &coordinator.Topology{Subtopologies: []coordinator.Subtopology{{ID: "0", Sources: []string{"t"}}}}
	}
	return r
}

func TestStreamsResponseFollowsItsSave(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ledger := &slowLedger{}
		c := startOn(t, ledger)
		joined := c.StreamsHeartbeat(t.Context(), streamsRequest("a", 0))
		require.Equal(t, coordinator.AssignmentDelayed, joined.Statuses[0].Code)
		time.Sleep(3 * time.Second)
		ledger.Fail(errors.New("disk full"))
		require.Equal(t, coordinator.CoordinatorNotAvailable, c.StreamsHeartbeat(t.Context(), streamsRequest("a", joined.Epoch)).Code)
		ledger.Fail(nil)
		assigned := c.StreamsHeartbeat(t.Context(), streamsRequest("a", joined.Epoch))
		require.Equal(t, []int32{0, 1}, assigned.Assignment.Active[0].Partitions)

		// Another gateway takes over with what is stored at this moment.
		stored := &coordinatortest.Ledger{}
		stored.SetState("g", ledger.State("g"))
		resumed := startOn(t, stored).StreamsHeartbeat(t.Context(), streamsRequest("a", assigned.Epoch))
		require.Equal(t, assigned.Epoch, resumed.Epoch)
		require.Equal(t, assigned.Assignment, resumed.Assignment)

		saves := ledger.saves.Load()
		c.StreamsHeartbeat(t.Context(), streamsRequest("a", assigned.Epoch))
		require.Equal(t, saves, ledger.saves.Load(), "an ordinary heartbeat saves nothing")

		time.Sleep(time.Minute)
		want := []coordinator.Listing{{Group: "g", ProtocolType: "streams", State: coordinator.Empty, Type: coordinator.TypeStreams}}
		require.Equal(t, want, startOn(t, &ledger.Ledger).List(t.Context(), coordinator.Filter{}))
		require.Equal(t, coordinator.None, c.Remove(t.Context(), "g"))
		require.Nil(t, ledger.State("g"))
		require.Zero(t, c.Count().Bytes)
	})
}

// An application changes its protocol while it is stopped.
func TestStreamsOfflineMigration(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startOn(t, &slowLedger{})
		classic := coordinator.JoinRequest{Group: "g", SessionTimeout: 30 * time.Second, ProtocolType: "consumer", Protocols: []coordinator.Protocol{{Name: "stream"}}}
		for range 2 {
			require.Equal(t, coordinator.None, c.Join(t.Context(), classic).Code)
			require.Equal(t, coordinator.GroupIDNotFound, c.StreamsHeartbeat(t.Context(), streamsRequest("a", 0)).Code)
			time.Sleep(time.Minute)
			require.Equal(t, coordinator.None, c.StreamsHeartbeat(t.Context(), streamsRequest("a", 0)).Code)
			require.Equal(t, coordinator.InconsistentGroupProtocol, c.Join(t.Context(), classic).Code)
			require.Equal(t, coordinator.None, c.StreamsHeartbeat(t.Context(), streamsRequest("a", coordinator.LeaveEpoch)).Code)
		}
	})
}

// After a change from the memory coordinator, only the offsets of a running application
// are left, as an empty classic group.
func TestStreamsMemberRejoinsEmptyClassicGroup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startOn(t, &slowLedger{})
		require.Equal(t, coordinator.None, c.CheckCommit(t.Context(), coordinator.HeartbeatRequest{Group: "g", Generation: -1}))
		require.Equal(t, coordinator.UnknownMemberID, c.StreamsHeartbeat(t.Context(), streamsRequest("a", 7)).Code)
		require.Equal(t, coordinator.None, c.StreamsHeartbeat(t.Context(), streamsRequest("a", 0)).Code)
	})
}
