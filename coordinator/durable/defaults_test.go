package durable_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
)

// Clients treat GROUP_ID_NOT_FOUND as fatal.
func TestMembersOfALostGroupRejoin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := open(t, quick(), &coordinatortest.Ledger{})
		require.Equal(t, coordinator.UnknownMemberID, c.ConsumerHeartbeat(t.Context(), consumerRequest("m", 3, 1)).Code)
		require.Equal(t, coordinator.UnknownMemberID, c.ShareHeartbeat(t.Context(), shareRequest("m", 3)).Code)
		require.Equal(t, coordinator.UnknownMemberID, c.StreamsHeartbeat(t.Context(), streamsRequest("m", 3)).Code)
	})
}

// A member of a consumer group (KIP-848) does not know ILLEGAL_GENERATION.
func TestCommitToALostGroup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := open(t, quick(), &coordinatortest.Ledger{})
		check := func(commit coordinator.Commit) coordinator.Code {
			return c.CheckCommit(t.Context(), coordinator.HeartbeatRequest{Group: "g", MemberID: "m", Generation: 3, Commit: &commit})
		}
		require.Equal(t, coordinator.UnknownMemberID, check(coordinator.Commit{}))
		require.Equal(t, coordinator.IllegalGeneration, check(coordinator.Commit{ClassicOnly: true}))
		require.Equal(t, coordinator.IllegalGeneration, check(coordinator.Commit{Transactional: true}))
	})
}
