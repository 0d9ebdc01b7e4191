package storedconfigs

import (
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/telemetry"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// Module provides topicadmin.StoredConfigs and coordinator.GroupSettings. Both are nil in a graph
// without a backend or a catalog.
var Module = fx.Module("storedconfigs", fx.Provide(provide))

type params struct {
	fx.In
	Lifecycle fx.Lifecycle
	Backend   backend.Backend      `optional:"true"`
	Catalog   *topicconfig.Catalog `optional:"true"`
	Telemetry *telemetry.Store     `optional:"true"`
	Broker    settings.Broker      `optional:"true"`
	Topics    settings.Topics      `optional:"true"`
	Groups    coordinator.Config   `optional:"true"`
	Log       *zap.Logger          `optional:"true"`
}

func provide(p params) (topicadmin.StoredConfigs, coordinator.GroupSettings) {
	if p.Backend == nil || p.Catalog == nil || p.Telemetry == nil {
		return nil, nil
	}
	s := New(Deps{Backend: p.Backend, Catalog: p.Catalog, Broker: p.Broker, Topics: p.Topics, Groups: p.Groups, Telemetry: p.Telemetry, Log: p.Log})
	p.Lifecycle.Append(fx.StartStopHook(s.Load, s.Close))
	return s, s
}
