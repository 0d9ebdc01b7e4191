package durable

import (
	"context"

	"github.com/iggykafka/gateway/coordinator"
)

var _ coordinator.ShareGroups = (*Coordinator)(nil)

// ShareHeartbeat implements [coordinator.ShareGroups].
func (c *Coordinator) ShareHeartbeat(ctx context.Context, r coordinator.ShareHeartbeatRequest) coordinator.ShareHeartbeatResult {
	if !c.ready.Load() {
		return coordinator.ShareHeartbeatResult{Code: loading}
	}
	return c.host.ShareHeartbeat(ctx, r)
}

// DescribeShareGroups implements [coordinator.ShareGroups]. It waits until the groups are
// loaded.
func (c *Coordinator) DescribeShareGroups(ctx context.Context, ids []string, b coordinator.Budget) ([]coordinator.ShareDescription, error) {
	if err := c.wait(ctx); err != nil {
		return nil, err
	}
	return c.host.DescribeShareGroups(ctx, ids, b)
}

// CheckShareGroupEmpty implements [coordinator.ShareGroups].
func (c *Coordinator) CheckShareGroupEmpty(ctx context.Context, group string, create bool) (coordinator.Code, string) {
	if !c.ready.Load() {
		return loading, ""
	}
	return c.host.CheckShareGroupEmpty(ctx, group, create)
}
