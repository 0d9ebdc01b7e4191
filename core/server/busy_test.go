package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/requests"
	"github.com/iggykafka/gateway/internal/test/dispatchtest"
)

func TestIdleTimeoutStartsAfterAnExpectedSilence(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := pipes(t, nil, dispatchtest.Heartbeat(func(ctx context.Context, _ handler.Call, _ *kmsg.HeartbeatRequest) (*kmsg.HeartbeatResponse, error) {
			requests.ExpectSilence(ctx, 5*time.Minute)
			return kmsg.NewPtrHeartbeatResponse(), nil
		}))
		c := r.pipe()
		c.ask(kmsg.NewPtrHeartbeatRequest(), 4)
		require.Equal(t, 15*time.Minute, c.closedAfter())
	})
}
