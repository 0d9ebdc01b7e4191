package traffic

import (
	"time"

	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// Module provides a *Meter that samples while the backend runs, also as the dispatch.Traffic.
var Module = fx.Module("traffic", fx.Provide(provide))

// peerTimeout is how long a report waits for another gateway.
const peerTimeout = 2 * time.Second

type params struct {
	fx.In
	Lifecycle fx.Lifecycle
	Backend   backend.Backend
	Peers     *peer.Node `optional:"true"`
}

func provide(p params) (*Meter, dispatch.Traffic) {
	m, sampler := NewMeter(p.Backend), tasks.New()
	p.Lifecycle.Append(fx.StartStopHook(func() { sampler.Repeat(Interval, m.Sample) }, sampler.Stop))
	if roles := scaleout.RolesOf(p.Backend); roles != nil && p.Peers != nil {
		m.Join(scaleout.Router{Roles: roles, Peers: p.Peers, Timeout: peerTimeout})
	}
	return m, m
}
