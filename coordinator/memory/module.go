package memory

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/chosen"
	"github.com/iggykafka/gateway/coordinator/host"
)

// Module provides the memory coordinator, whatever groups.coordinator says. It
// needs a coordinator.Config. Exactly one coordinator may stand in the list that
// builds the gateway: to use another, put its module there instead.
var Module = fx.Module("memory", fx.Provide(func(cfg coordinator.Config, plugins host.Plugins) (coordinator.Coordinator, error) {
	options, err := plugins.Options(cfg)
	if err != nil {
		return nil, err
	}
	return New(cfg, options...), nil
}))

// Candidate is the line of the memory coordinator in a list to choose from.
var Candidate = fx.Provide(func(cfg coordinator.Config, plugins host.Plugins) (chosen.Out, error) {
	options, err := plugins.Options(cfg)
	return chosen.Out{Candidate: chosen.Candidate{
		Name: "memory",
		Make: func() coordinator.Coordinator { return New(cfg, options...) },
	}}, err
})
