package cluster_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/cluster"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
)

func TestGatewayThatIsNotAnnounced(t *testing.T) {
	g, at := backendtest.NewGateways(2), handler.Listener{Name: "default", Host: "own", Port: 1}
	c := cluster.Snapshot(g, &settings.Node{ID: 2}, at)
	require.Equal(t, []cluster.Broker{{ID: 2, Host: "own", Port: 1}}, c.Brokers)
	require.Equal(t, backend.NoGateway, c.AdminTarget())

	g.SetGateways(backendtest.Gateway(1, "default"))
	require.Equal(t, []cluster.Broker{{ID: 1, Host: "gateway-1", Port: 9092}}, cluster.Snapshot(g, &settings.Node{ID: 2}, at).Brokers)
}

func TestNoHintForALeaderWithoutTheListener(t *testing.T) {
	g := backendtest.NewGateways(1, backendtest.Gateway(1, "default", "external"), backendtest.Gateway(2, "default"))
	g.SetDefaultLeader(backend.Leader{ID: 2})
	hints := cluster.LeadersOf(g.Wrap(nil)).Hints("external")
	_, ok := hints.For(backend.Partition{}, kerr.NotLeaderForPartition.Code)
	require.False(t, ok)
	require.Empty(t, hints.Brokers)
}

func TestChecksDoNotAllocate(t *testing.T) {
	g := backendtest.NewGateways(1, backendtest.Gateway(1, "default"))
	own, other := backend.Partition{Index: 0}, backend.Partition{Index: 1}
	g.SetLeader(own, backend.Leader{ID: 1})
	leaders := cluster.LeadersOf(g.Wrap(nil))
	var ownErr, otherErr error
	require.Zero(t, testing.AllocsPerRun(100, func() {
		ownErr, otherErr = leaders.Check(own), leaders.Check(other)
		hints := leaders.Hints("default")
		hints.For(own, 0)
		leaders.HintsSize("default")
	}))
	require.NoError(t, ownErr)
	require.ErrorIs(t, otherErr, backend.ErrNotLeader)
}
