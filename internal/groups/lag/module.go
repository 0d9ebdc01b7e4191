package lag

import (
	"context"
	"time"

	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/groups/offsetsview"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/storage/appends"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// Module provides an *Ages that refreshes itself while the backend runs, and a *Reporter.
var Module = fx.Module("lag", fx.Provide(provide))

// refreshInterval is how precisely the creation of a topic is known.
const refreshInterval = 5 * time.Second

type params struct {
	fx.In
	Lifecycle fx.Lifecycle
	Backend   backend.Backend
	Shares    coordinator.SharePartitions `optional:"true"`
	Peers     *peer.Node                  `optional:"true"`
}

func provide(p params) (*Ages, *Reporter) {
	store := offsetsview.Stored(p.Backend)
	ages := NewAges(store)
	if log, ok := backend.As[*appends.Backend](store); ok {
		log.Observe(ages.arrivals.note)
	}
	if roles := scaleout.RolesOf(p.Backend); roles != nil && p.Peers != nil {
		ages.arrivals.join(scaleout.Router{Roles: roles, Peers: p.Peers, Timeout: peerTimeout})
	}
	refresher := tasks.New()
	start := func(ctx context.Context) {
		ages.Refresh(ctx)
		refresher.Repeat(refreshInterval, ages.Refresh)
	}
	p.Lifecycle.Append(fx.StartStopHook(start, refresher.Stop))
	return ages, &Reporter{Ages: ages, Store: store, Shares: p.Shares}
}
