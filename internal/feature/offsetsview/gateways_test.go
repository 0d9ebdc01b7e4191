package offsetsview

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/internal/common/roles"
	"github.com/iggykafka/gateway/internal/common/roles/rolestest"
)

func TestControllerLeadsTheView(t *testing.T) {
	var cluster rolestest.Cluster
	self, other := cluster.Join(1, ""), cluster.Join(2, "")
	v := New(self.Backend(embeddedtest.Open(t)), zap.NewNop(), time.Now)
	stored := backend.Partition{Topic: create(t, v, "orders", 1).ID}
	cluster.Move(ctx, 1, stored)
	gateways, _ := backend.As[backend.Gateways](v)
	require.Equal(t, backend.NoGateway, gateways.Leader(partition).ID)

	require.NoError(t, other.Promote(ctx))
	for _, g := range []backend.Gateways{gateways, roles.Of(v)} {
		require.EqualValues(t, 2, g.Leader(partition).ID)
		require.EqualValues(t, 1, g.Leader(stored).ID)
	}
	_, err := v.Bounds(ctx, partition)
	require.ErrorIs(t, err, backend.ErrNotLeader)

	require.NoError(t, self.Promote(ctx))
	_, err = v.Bounds(ctx, partition)
	require.NoError(t, err)
}
