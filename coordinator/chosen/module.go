// Package chosen provides the group coordinator that the configuration key groups.coordinator
// selects. The available coordinators are called candidates. Only the selected one is created.
//
// Each coordinator package offers an fx option that provides an [Out], with the coordinator's
// name and constructor:
//
//	fx.Options(chosen.Module, memory.Candidate, durable.Candidate)
//
// These options alone determine which names are valid. durable.Candidate also needs gateway.Ledger().
package chosen

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/internal/plugins/chain"
	"github.com/iggykafka/gateway/internal/plugins/choice"
	"github.com/iggykafka/gateway/internal/plugins/wiring"
)

// Candidate is a coordinator that groups.coordinator may name.
type Candidate struct {
	Name string
	// Make creates the coordinator. It is called once, and only if this candidate is chosen. A
	// candidate must not add fx lifecycle hooks before that.
	Make func() coordinator.Coordinator
}

// Out is the fx result that registers a candidate.
type Out struct {
	fx.Out
	Candidate Candidate `group:"gateway.coordinators"`
}

// Module provides the chosen coordinator, wrapped in the decorators of plugins. It requires a coordinator.Config.
// Startup fails if no candidate has the configured name, or if two candidates share a name.
//
// Package choice finds the candidate, and package chain wraps it; chain.Applies declares that this module does so.
var Module = fx.Module("coordinator", fx.Provide(provide, listChoices), chain.Applies[coordinator.Coordinator]())

type params struct {
	fx.In
	Config     coordinator.Config
	Candidates []Candidate `group:"gateway.coordinators"`
}

// key selects a candidate by the value of groups.coordinator.
var key = choice.Key[Candidate]{
	Name: "groups.coordinator", Kind: "coordinators", NameOf: func(c Candidate) string { return c.Name },
	// If two candidates share a name, package wiring adds to the error who has provided candidates. With AllModules,
	// it names the gateway's own modules as well as plugins.
	Group: wiring.Group{Name: "gateway.coordinators", What: "coordinators", AllModules: true},
}

// listChoices provides the candidates' names as the valid values of groups.coordinator. key.Tell
// packs them into an fx result, which the configuration loader uses to validate the key.
func listChoices(p params) choice.Out { return key.Tell(p.Candidates) }

func provide(p params, decorators chain.In[coordinator.Coordinator]) (coordinator.Coordinator, error) {
	// Every valid value of this key names a candidate, so Of has found one unless it returns an error.
	chosen, _, err := key.Of(p.Config.Coordinator, p.Candidates)
	if err != nil {
		return nil, err
	}
	return chain.Decorate(chosen.Make(), decorators.Links)
}
