package lease

import (
	"context"
	"slices"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// Listed reports whether Iggy still lists any of another gateway's connections, which are given by their client
// addresses. If it lists none, that gateway has probably crashed. known is false if Iggy cannot tell: on a cluster,
// where peers is nil, or if this gateway lacks the permission read_servers.
func Listed(ctx context.Context, peers driver.Peers, connections []string) (listed, known bool) {
	if peers == nil || len(connections) == 0 {
		return false, false
	}
	clients, err := peers.Clients(ctx)
	mine := peers.Locals() // this gateway's connections, which may have reused the other gateway's ports
	return slices.ContainsFunc(clients, func(a string) bool {
		return slices.Contains(connections, a) && !slices.Contains(mine, a)
	}), err == nil
}
