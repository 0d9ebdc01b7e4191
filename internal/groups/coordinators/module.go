// Package coordinators confines the group and transaction coordinators to the controller, when
// several gateways are active. It starts them at the promotion, and until then keeps client
// requests from them and them from the store.
package coordinators

import (
	"context"

	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/host"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/plugins/chain"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/util/downtime"
)

// Module provides the coordinator.Promotion, and wraps the handlers of the coordinators' APIs.
// It does neither if the gateway is the only active one. With any number of gateways, it notes a
// switch to a coordinator that does not persist groups, logs the group protocols that the
// coordinator lacks, and provides the host.Downtime.
var Module = fx.Module("coordinators", fx.Provide(provide, measureDowntime), fx.Invoke(resetRetention),
	fx.Invoke(fx.Annotate(logMissingProtocols, fx.ParamTags(`optional:"true"`))))

type params struct {
	fx.In
	Backend   backend.Backend `optional:"true"`
	Lifecycle fx.Lifecycle
}

type results struct {
	fx.Out
	Promotion coordinator.Promotion
	Links     []chain.Link[handler.Handler] `group:"gateway.links,flatten"`
}

func provide(p params) results {
	r := scaleout.RolesOf(p.Backend)
	if r == nil {
		return results{}
	}
	// The link has no position, so it is the outermost: no plugin sees a misdirected request.
	link := chain.Link[handler.Handler]{Plugin: "coordinators", Wrap: newGate(r).wrap, Concurrent: true, ShareGroups: true}
	onStop := func(stop func(context.Context) error) { p.Lifecycle.Append(fx.StopHook(stop)) }
	return results{Promotion: promotion{r, onStop}, Links: []chain.Link[handler.Handler]{link}}
}

// measureDowntime counts the time in which the gate is closed. An outage of the store alone does not
// count, because heartbeats and rebalances go on without it.
func measureDowntime(p params) host.Downtime {
	r := scaleout.RolesOf(p.Backend)
	meter := downtime.New(func() bool { return scaleout.Coordinates(r) })
	p.Lifecycle.Append(fx.StartStopHook(meter.Start, meter.Stop))
	return meter.Total
}

type retentionParams struct {
	fx.In
	Backend     backend.Backend         `optional:"true"`
	Coordinator coordinator.Coordinator `optional:"true"`
	Promotion   coordinator.Promotion   `optional:"true"`
	Log         *zap.Logger
	Lifecycle   fx.Lifecycle
}

// resetRetention makes a coordinator that does not persist groups delete the time of an earlier switch.
func resetRetention(p retentionParams) {
	if c, ok := coordinator.As[coordinator.Persistent](p.Coordinator); p.Backend == nil || ok && c.PersistsGroups() {
		return
	}
	reset := func(ctx context.Context) error {
		if err := forgetSwitch(ctx, p.Backend); err != nil {
			p.Log.Warn("cannot reset the retention of committed offsets; restart once more before you switch to the durable coordinator", zap.Error(err))
		}
		return nil
	}
	if p.Promotion == nil {
		p.Lifecycle.Append(fx.StartHook(reset))
	} else {
		p.Promotion.Run(reset, func(context.Context) error { return nil })
	}
}
