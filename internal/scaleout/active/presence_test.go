package active

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/scaleout"
)

type fakeServer struct{ stopped error }

func (fakeServer) Bound() []server.Bound {
	return []server.Bound{{Name: "default", Host: "kafka-1", Port: 9092}}
}

func (s fakeServer) Ready() error { return s.stopped }

// broker is a gateway's entry in a membership.
type broker struct {
	scaleout.Roles
	all  []backend.Gateway
	self int32
}

func (b broker) Membership() backend.Membership {
	return backend.Membership{Self: b.self, Gateways: b.all}
}

func (b broker) Announce(_ context.Context, endpoints []backend.Endpoint) error {
	b.all[b.self].Endpoints = endpoints
	return nil
}

func (b broker) Leave(context.Context) error {
	b.all[b.self].Leaving = true
	return nil
}

func TestPresence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := []backend.Gateway{{ID: 0}, {ID: 1}}
		first, last := broker{all: all}, broker{all: all, self: 1}
		require.NoError(t, presence{first, fakeServer{}, zap.NewNop()}.announce(t.Context()))
		presence{first, fakeServer{errors.New("stopped")}, zap.NewNop()}.leave(t.Context())
		require.Equal(t, backend.Gateway{Endpoints: []backend.Endpoint{{Listener: "default", Host: "kafka-1", Port: 9092}}},
			last.Membership().Gateways[0], "a gateway without a lease has nothing to hand over")

		began := time.Now()
		presence{first, fakeServer{}, zap.NewNop()}.leave(t.Context())
		require.True(t, last.Membership().Gateways[0].Leaving)
		require.Equal(t, redirectTime, time.Since(began))
		presence{last, fakeServer{}, zap.NewNop()}.leave(t.Context())
		require.Equal(t, redirectTime, time.Since(began), "the last gateway can redirect no client")
	})
}
