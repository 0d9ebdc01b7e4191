package coordinatortest_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/coordinator/memory"
)

// A test scripts only the calls that it cares about. It passes the Fake to a handler's constructor, or to a
// whole gateway with gatewaytest.Coordinator.
func Example() {
	var groups coordinator.Coordinator = &coordinatortest.Fake{
		ListFunc: func(context.Context, coordinator.Filter) []coordinator.Listing {
			return []coordinator.Listing{{Group: "billing", State: coordinator.Stable}}
		},
	}
	ctx := context.Background()
	for _, g := range groups.List(ctx, coordinator.Filter{}) {
		fmt.Println(g.Group, "is", g.State)
	}
	fmt.Println("without a script, Remove finds no group:", groups.Remove(ctx, "billing") == coordinator.GroupIDNotFound)
	// Output:
	// billing is Stable
	// without a script, Remove finds no group: true
}

// counting shows how to write a coordinator that differs in one respect: embed a complete one,
// and provide the wrapper instead.
type counting struct {
	coordinator.Coordinator
	joins atomic.Int64
}

// Unwrap keeps the consumer, share and streams protocols of the embedded coordinator.
func (c *counting) Unwrap() coordinator.Coordinator { return c.Coordinator }

func (c *counting) Join(ctx context.Context, r coordinator.JoinRequest) coordinator.JoinResult {
	c.joins.Add(1)
	return c.Coordinator.Join(ctx, r)
}

func TestWrappersConform(t *testing.T) {
	t.Parallel()
	coordinatortest.Conform(t, func(t *testing.T, cfg coordinator.Config) coordinator.Coordinator {
		return &counting{Coordinator: memory.New(cfg)}
	})
}
