package coordinators

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/scaleout"
)

// unconfirmed is a controller whose confirmation takes a minute.
type unconfirmed struct{ scaleout.Roles }

func (unconfirmed) Membership() backend.Membership { return backend.Membership{} }
func (unconfirmed) Coordinating() bool             { return false }

func (unconfirmed) AwaitCoordinating(ctx context.Context) bool {
	select {
	case <-time.After(time.Minute):
	case <-ctx.Done():
	}
	return false
}

func TestGateParksARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gated{gate: gate{unconfirmed{}, new(atomic.Bool)}}
		g.promoted.Store(true)
		g.spec.Fail = func(_ context.Context, _ handler.Call, _ kmsg.Request, f handler.Failure) (kmsg.Response, error) {
			return &kmsg.HeartbeatResponse{ErrorCode: f.Code}, nil
		}
		drain, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var waited time.Duration
		response, err := g.Handle(t.Context(), handler.Call{Drain: drain, Waited: &waited}, new(kmsg.HeartbeatRequest))
		require.NoError(t, err)
		require.Equal(t, &kmsg.HeartbeatResponse{ErrorCode: kerr.NotCoordinator.Code}, response)
		require.Equal(t, time.Second, waited, "a shutdown ends the wait, which does not count as work")
	})
}
