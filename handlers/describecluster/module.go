package describecluster

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/cluster"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/internal/groups/lag"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
	"github.com/iggykafka/gateway/internal/schemas/registryaddress"
	"github.com/iggykafka/gateway/internal/topics/traffic"
)

// Module serves DescribeCluster.
var Module = fx.Provide(func(p params) handler.Out {
	return handler.Out{Handler: New(Params{
		Cluster: cluster.New(p.Backend, p.Node), replica: p.Replica, problems: problem.Of(p.Backend), registry: p.Registry,
		ages: p.Ages, traffic: p.Traffic, topics: p.Backend,
	})}
})

type params struct {
	fx.In
	Backend  backend.Backend
	Node     *settings.Node
	Replica  replicastatus.Reporter `optional:"true"`
	Registry registryaddress.Source `optional:"true"`
	Ages     *lag.Reporter          `optional:"true"`
	Traffic  *traffic.Meter         `optional:"true"`
}
