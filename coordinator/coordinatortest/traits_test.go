package coordinatortest_test

import (
	"context"
	"testing"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/coordinator/memory"
)

// expireEverySecond makes a memory coordinator apply its timeouts without waiting for a client. The
// suite's timeouts end on whole seconds.
func expireEverySecond(ctx context.Context, c coordinator.Coordinator) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		for _, listed := range c.List(ctx, coordinator.Filter{}) {
			c.Heartbeat(ctx, coordinator.HeartbeatRequest{Group: listed.Group, MemberID: "nobody"})
		}
	}
}

// No built-in coordinator has timers and deletes its empty groups.
func TestOnTimeWithoutKeepsConforms(t *testing.T) {
	t.Parallel()
	coordinatortest.Conform(t, func(t *testing.T, cfg coordinator.Config) coordinator.Coordinator {
		c := memory.New(cfg)
		go expireEverySecond(t.Context(), c)
		return c
	}, coordinatortest.Traits{OnTime: true})
}
