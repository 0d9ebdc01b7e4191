package app

import (
	"errors"

	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/configs/config"
	"github.com/iggykafka/gateway/internal/plugins/choice"
	"github.com/iggykafka/gateway/internal/plugins/wiring"
	"github.com/iggykafka/gateway/internal/program/devmode"
	"github.com/iggykafka/gateway/internal/schemas/registry"
)

// The gateway is built from its configuration, but the modules decide which keys and values that configuration may
// have. fx options are opaque, so the only way to ask the modules is to build a graph of them. A start therefore builds
// two: the survey in this file, and then the gateway.

// offer is what a program's modules add to its configuration.
type offer struct {
	sections    config.Plugins // declared with pluginconfig.Section
	devDefaults []devmode.Default
	pluginNames []string
	hasRegistry bool
	// choices holds the valid values of each key that selects a module, such as groups.coordinator. It is nil if
	// survey did not ask for them, or if fx cannot create the candidates. Building the gateway then reports why.
	choices map[string][]string
}

// declarations are the parts of an offer that need no settings.
type declarations struct {
	fx.In
	Sections []config.Plugin `group:"gateway.plugin_sections"`
	Registry registry.Listed `optional:"true"`
	Dev      devmode.Defaults
	Plugins  wiring.Plugins
}

// errSurveyed ends the survey's graph before any fx.Invoke function of the modules runs.
var errSurveyed = errors.New("the survey is complete")

// survey returns what the modules offer. It builds their graph with the default configuration, and runs none of their
// fx.Invoke functions or hooks.
//
// To list the choices, fx calls plugins' constructors, which may rely on valid settings. So survey first passes the
// rest of the offer to configure, which may load the sections in place. It asks for the choices only if configure
// returns true.
func survey(modules []fx.Option, configure func(offer) (valid bool)) (offer, error) {
	var o offer
	var declared bool
	askDeclarations := func(in declarations) error {
		sections, err := config.NewPlugins(in.Sections)
		if err != nil {
			return err
		}
		o = offer{sections: sections, devDefaults: in.Dev.All, pluginNames: in.Plugins.Names, hasRegistry: bool(in.Registry)}
		declared = true
		if valid := configure(o); !valid {
			return errSurveyed
		}
		return nil
	}
	askChoices := func(in choice.In) error {
		o.choices = in.ByKey()
		return errSurveyed
	}
	_, err := loaded{Config: DefaultConfig()}.build(zap.NewNop(),
		fx.Module("survey", fx.Invoke(askDeclarations, askChoices)), // fx invokes these before those of later modules
		fx.Provide(func() config.Plugins { return o.sections }),
		fx.Options(modules...),
	)
	if !declared {
		return offer{}, err
	}
	return o, nil
}

// surveyDeclarations is survey without the choices. The sections have their defaults.
func surveyDeclarations(modules []fx.Option) (offer, error) {
	return survey(modules, func(offer) bool { return false })
}

// defaults returns the default configuration, including the sections of plugins. If the modules cannot be wired, it
// lacks those sections.
func (p program) defaults() (loaded, error) {
	o, err := surveyDeclarations(p.modules)
	return loaded{Config: DefaultConfig(), plugins: o.sections}, err
}
