package lease

import (
	"context"
	"slices"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// Listed asks Iggy whether it lists any of another gateway's connections. known is false if it cannot
// tell, as on a cluster, where peers is nil, or without the permission read_servers.
func Listed(ctx context.Context, peers driver.Peers, connections []string) (listed, known bool) {
	if peers == nil || len(connections) == 0 {
		return false, false
	}
	clients, err := peers.Clients(ctx)
	mine := peers.Locals() // they may reuse the other gateway's ports
	return slices.ContainsFunc(clients, func(a string) bool {
		return slices.Contains(connections, a) && !slices.Contains(mine, a)
	}), err == nil
}
