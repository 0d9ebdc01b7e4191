package browse

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

const (
	remoteFetch peer.Method[request, response] = "console.Fetch"
	// remoteUserFetch fetches as an authenticated user. remoteFetch filters the records as for an anonymous consumer.
	remoteUserFetch peer.Method[userRequest, response] = "console.FetchAsUser"
)

// remoteTimeout bounds a call whose page has no shorter limit.
const remoteTimeout = time.Minute

type userRequest struct {
	Request request
	Who     security.Requester
}

// Leaders lets a Consumer read the partitions of other gateways. The leader's Fetch handler
// and plugins serve the request, as they would a client's.
type Leaders struct{ router scaleout.Router }

// NewLeaders returns the Leaders of this gateway. It also registers with peers, so that fetch serves the requests
// that the consoles of other gateways send here.
func NewLeaders(r scaleout.Roles, peers *peer.Node, fetch handler.Handler, policy viewer.Policy) *Leaders {
	remoteUserFetch.Handle(peers, func(ctx context.Context, req userRequest) (response, error) {
		return req.Request.serve(policy.With(ctx, req.Who), fetch), nil
	})
	remoteFetch.Handle(peers, func(ctx context.Context, req request) (response, error) { return req.serve(ctx, fetch), nil })
	return &Leaders{scaleout.Router{Roles: r, Peers: peers, Timeout: remoteTimeout, Wait: scaleout.MoveTime}}
}

func (l *Leaders) fetch(ctx context.Context, req request) (resp response, err error) {
	if user := viewer.From(ctx); user != nil {
		resp, err = scaleout.ToLeader(ctx, l.router, req.Partition, remoteUserFetch, userRequest{req, user.Who})
	} else {
		resp, err = scaleout.ToLeader(ctx, l.router, req.Partition, remoteFetch, req)
	}
	if err != nil {
		return resp, cmp.Or(ctx.Err(), fmt.Errorf("%w: partition %d: %s", backend.ErrNotLeader, req.Partition.Index, err.Error()))
	}
	return resp, nil
}
