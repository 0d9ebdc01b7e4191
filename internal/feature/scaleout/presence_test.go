package scaleout

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/common/roles/rolestest"
)

type fakeServer struct{ stopped error }

func (fakeServer) Bound() []server.Bound {
	return []server.Bound{{Name: "default", Host: "kafka-1", Port: 9092}}
}

func (s fakeServer) Ready() error { return s.stopped }

func TestPresence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c rolestest.Cluster
		first, last := c.Join(1, ""), c.Join(2, "")
		require.NoError(t, presence{first, fakeServer{}, zap.NewNop()}.announce(t.Context()))
		presence{first, fakeServer{errors.New("stopped")}, zap.NewNop()}.leave(t.Context())
		require.Equal(t, backend.Gateway{ID: 1, Endpoints: []backend.Endpoint{{Listener: "default", Host: "kafka-1", Port: 9092}}},
			last.Membership().Gateways[0], "a gateway without a lease has nothing to hand over")

		began := time.Now()
		presence{first, fakeServer{}, zap.NewNop()}.leave(t.Context())
		require.True(t, last.Membership().Gateways[0].Leaving)
		require.Equal(t, redirectTime, time.Since(began))
		presence{last, fakeServer{}, zap.NewNop()}.leave(t.Context())
		require.Equal(t, redirectTime, time.Since(began), "the last gateway can redirect no client")
	})
}
