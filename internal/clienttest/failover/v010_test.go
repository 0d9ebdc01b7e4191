package failover

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// fake010 fails the test if the gateway breaks a rule of the protocol.
func fake010(t *testing.T, server *iggytest.Standin) *iggytest.Standin {
	t.Cleanup(func() { require.Empty(t, server.Violations()) })
	return server
}

func expireSessions(server *iggytest.Standin) fault {
	return fault{"server: sessions expire", func(s *scene) {
		server.ExpireSessions()
		s.workload.StartProducers()
	}}
}

// delaySend delivers a send after the gateway has given up on it and has written more.
func delaySend(server *iggytest.Standin) fault {
	return fault{"partition: send arrives late", func(s *scene) {
		taken, commit := server.DelaySend(topic)
		awaitClosed(s.t, "a send", taken)
		s.workload.AwaitProgress(s.t)
		commit()
	}}
}

// movingCluster starts a fake cluster of server 0.10 whose primaries never stay for long.
func movingCluster(t *testing.T) *iggytest.FakeNodes {
	c := iggytest.FakeClusterAt(t, iggytest.V010)
	fake010(t, c.Storage)
	c.KeepMovingPrimaries(time.Second)
	return c
}

// TestHistoryOn010 is the short version of TestStressSingleServer for server 0.10.
func TestHistoryOn010(t *testing.T) {
	t.Parallel()
	server := fake010(t, iggytest.StandIn(t, iggytest.At(iggytest.V010)))
	startAlone(t, server, "--iggy.lease_time", endlessLease.String()).check(killServer, loseAcks, delaySend(server), expireSessions(server), corruptRecord)
}

// TestHistoryWithMovingPrimaries is the short version of TestStressMovingPrimaries.
func TestHistoryWithMovingPrimaries(t *testing.T) {
	t.Parallel()
	c := movingCluster(t)
	onLeader := func(name string, breaks, heals func(iggytest.Node)) fault {
		return fault{"node: " + name, func(s *scene) {
			leader := c.Nodes()[c.Leader()]
			breaks(leader)
			s.workload.StartProducers()
			s.workload.AwaitProgress(t)
			heals(leader)
		}}
	}
	flags := append(iggyFlags(c.Address()), "--iggy.request_timeout=1s", "--iggy.lease_time", endlessLease.String())
	startLone(t, slices.Concat(flags, formatFlags(t, c), loneFlags)...).check(delaySend(c.Storage),
		onLeader("kill -9", iggytest.Node.Kill, iggytest.Node.Start),
		onLeader("cut off from its peers", iggytest.Node.CutOff, iggytest.Node.Rejoin))
}
