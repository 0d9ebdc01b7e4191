package app

import (
	"errors"

	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/configs/config"
	"github.com/iggykafka/gateway/internal/plugins/choice"
)

// inspect obtains values that the modules provide, without running the gateway. It builds their fx
// graph with the default configuration, and calls read with an In, usually an fx parameter struct.
// It then aborts the build with a sentinel error, so none of the modules' fx.Invoke functions or
// start hooks run.
func inspect[In any](modules []fx.Option, read func(In)) error {
	done := errors.New("inspected")
	_, err := loaded{Config: DefaultConfig()}.build(zap.NewNop(),
		fx.Module("inspect", fx.Invoke(func(in In) error { // fx invokes this before the later modules
			read(in)
			return done
		})),
		fx.Options(modules...),
	)
	if errors.Is(err, done) {
		return nil
	}
	return err
}

// pluginSections returns the configuration sections that the modules declare with
// pluginconfig.Section, each with its defaults.
func pluginSections(modules []fx.Option) (config.Plugins, error) {
	type params struct {
		fx.In
		Sections []config.Plugin `group:"gateway.plugin_sections"`
	}
	var sections []config.Plugin
	if err := inspect(modules, func(p params) { sections = p.Sections }); err != nil {
		return nil, err
	}
	return config.NewPlugins(sections)
}

// moduleChoices returns the valid values of each configuration key that selects a module, such as
// groups.coordinator. It returns nil if fx cannot wire the modules; startup reports that error.
func moduleChoices(modules []fx.Option) map[string][]string {
	var choices map[string][]string
	_ = inspect(modules, func(in choice.In) {
		choices = map[string][]string{}
		// Each item of in.Words pairs some keys with their valid values, such as "durable" and "memory".
		for _, valid := range in.Words {
			for _, key := range valid.Keys {
				choices[key] = valid.Names
			}
		}
	})
	return choices
}
