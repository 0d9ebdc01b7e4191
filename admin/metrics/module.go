package metrics

import (
	"context"
	"errors"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/admin/internal/leaders"
	"github.com/iggykafka/gateway/admin/internal/livegroups"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/feature/offsetsview"
)

// Module provides /metrics, and registers what is measured of groups and of the
// store. It asks for a Config, a *prometheus.Registry, a coordinator.Coordinator
// and a backend.Backend. With a transaction.Coordinator, it also reports transactions.
var Module = fx.Module("metrics", fx.Provide(provide))

type optional struct {
	fx.In
	Transactions transaction.Coordinator     `optional:"true"`
	Shares       coordinator.SharePartitions `optional:"true"`
}

// provide is called when the backend has been made, so its hook runs after that
// of the backend at the start, and before it at the end.
func provide(lc fx.Lifecycle, c Config, r *prometheus.Registry, groups coordinator.Coordinator, b backend.Backend, opt optional) (admin.Out, error) {
	s := newStored(offsetsview.Stored(b), c)
	s.shares = shares{groups, opt.Shares}
	lc.Append(fx.Hook{
		OnStart: func(context.Context) error { s.gate.Open(); return nil },
		OnStop:  s.gate.Shut,
	})
	out := admin.Out{Route: admin.Route{Pattern: "GET /metrics", Handler: handler(r, s), Always: true, Audience: admin.Everyone}}
	err := errors.Join(r.Register(s), r.Register(newGroups(livegroups.Of(groups))))
	if opt.Transactions != nil {
		err = errors.Join(err, r.Register(newTransactions(opt.Transactions, b, &s.gate)))
	}
	if gateways := leaders.Of(b); gateways != nil {
		err = errors.Join(err, r.Register(newScaleOut(gateways, s.store, &s.gate)))
	}
	return out, err
}
