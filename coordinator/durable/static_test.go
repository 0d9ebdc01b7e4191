package durable_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
)

// If an outage outlasts its session, librdkafka forgets its member ID, and commits before it joins again.
func TestStaticMemberThatHasForgottenItsIDIsNotFenced(t *testing.T) {
	forEachStaticProtocol(t, func(t *testing.T, send staticProtocol) {
		ledger, saved := saveMember(t, send)
		c := startOn(t, ledger)
		commit := coordinator.HeartbeatRequest{Group: "g", InstanceID: &saved.instance, Generation: saved.epoch}
		require.Equal(t, coordinator.UnknownMemberID, c.CheckCommit(t.Context(), commit))
		require.Equal(t, coordinator.None, send(t, c, saved), "the commit has not removed the member")
	})
}
