//go:build stress

package failover

import (
	"testing"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func TestStressSeveralGateways(t *testing.T) {
	iggytest.EachOf(t, versions(iggytest.V08, iggytest.V09, iggytest.V010), func(t *testing.T, start iggytest.Start) {
		s := startThree(t, start(t, iggytest.NoFsync()))
		s.stress(severalFaults()...)
		s.requireMoves()
	})
}

func TestStressQueueOnSeveralGateways(t *testing.T) {
	iggytest.EachOf(t, versions(iggytest.V08, iggytest.V09, iggytest.V010), func(t *testing.T, start iggytest.Start) {
		s := startThree(t, start(t, iggytest.NoFsync()))
		s.checkQueue(killNode.ofMember(), joinNode, pauseNode.ofController(), terminateNode.ofController(), isolateMember)
		s.requireMoves()
	})
}
