package health

import (
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/program/pod"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

// Module provides /livez, /readyz and /replicaz. It needs a *server.Server, a
// backend.Backend and a coordinator.Coordinator. With a prometheus.Registerer, it
// also reports readiness as a metric.
var Module = fx.Module("health", fx.Provide(
	func() admin.Out {
		return admin.Out{Route: admin.Route{Pattern: "GET /livez", Handler: Live(), Always: true, Audience: admin.Everyone}}
	},
	fx.Annotate(func(r replicastatus.Reporter) admin.Route {
		return admin.Route{Pattern: "GET /replicaz", Handler: replica(r), Audience: admin.Everyone}
	}, fx.ParamTags(`optional:"true"`), fx.ResultTags(`group:"gateway.admin"`)),
	fx.Annotate(func(s *server.Server, b backend.Backend, c coordinator.Coordinator, r prometheus.Registerer, d *pod.Departure) (admin.Route, error) {
		return admin.Route{Pattern: "GET /readyz", Handler: d.Guard(Ready(s, b, c)), Always: true, Audience: admin.Everyone}, register(r, components(s, b, c))
	}, fx.ParamTags("", "", "", `optional:"true"`, `optional:"true"`), fx.ResultTags(`group:"gateway.admin"`)),
))
