//go:build clients

package failover

import (
	"testing"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// These tests send signals to real processes, and wait for a real lease to end.

// TestHistory is the short version of the stress tests, for a pair with the durable coordinator.
func TestHistory(t *testing.T) {
	t.Parallel()
	for _, version := range versions(iggytest.V08, iggytest.V09, iggytest.V010) {
		t.Run(string(version), func(t *testing.T) {
			t.Parallel()
			faults := []fault{pauseGateway, cutGateway, isolateGateway}
			if version == iggytest.V08 {
				faults = []fault{killGateway, isolateGateway, terminateGateway}
			}
			startLinked(t, iggytest.StandIn(t, iggytest.At(version)), shortLease).check(faults...)
		})
	}
}

// TestHistoryOfSeveralGateways is the short version of TestStressSeveralGateways.
func TestHistoryOfSeveralGateways(t *testing.T) {
	t.Parallel()
	s := startThree(t, iggytest.StandIn(t))
	s.check(killNode.ofController(), pauseNode.ofMember())
	s.requireMoves()
}

func TestQueueTakeover(t *testing.T) {
	t.Parallel()
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) {
		startLinked(t, start(t), shortLease).checkQueue(killGateway)
	})
}

// The first gateway is paused and not restarted, so it must drop what it has cached.
func TestStateCarriesOverAPause(t *testing.T) {
	t.Parallel()
	// Its requests are not retried, so the lease must not expire by itself.
	carryStateOver(t, 3*shortLease, (*process).pause, (*process).resume)
}
