package browse

import (
	"cmp"
	"context"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/common/peer"
	"github.com/iggykafka/gateway/internal/common/roles"
)

const remoteFetch peer.Method[request, response] = "console.Fetch"

// Leaders lets a Consumer read the partitions of other gateways. The leader's Fetch handler
// and plugins serve the request, as they would a client's.
type Leaders struct {
	roles roles.Roles
	peers *peer.Node
}

// NewLeaders also serves the consumers of other gateways with a Fetch handler.
func NewLeaders(r roles.Roles, peers *peer.Node, fetch handler.Handler) *Leaders {
	remoteFetch.Handle(peers, func(ctx context.Context, req request) (response, error) { return req.serve(ctx, fetch), nil })
	return &Leaders{r, peers}
}

func (l *Leaders) fetch(ctx context.Context, req request) (response, error) {
	leader := l.roles.Leader(req.Partition).ID
	resp, err := remoteFetch.Call(ctx, l.peers, l.roles.PeerAddress(leader), req)
	if err != nil {
		return resp, cmp.Or(ctx.Err(), fmt.Errorf("%w: partition %d: %s", backend.ErrNotLeader, req.Partition.Index, err.Error()))
	}
	return resp, nil
}
