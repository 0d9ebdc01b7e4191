// Package pluginconfig gives a plugin its own section of the gateway's configuration.
//
//	type Settings struct {
//		Timeout time.Duration `config:"timeout" help:"How long to wait for the registry."`
//		Token   string        `config:"token,secret" help:"The registry's access token."`
//	}
//
//	var Module = fx.Module("registry",
//		pluginconfig.Section("registry", Settings{Timeout: 5 * time.Second}),
//		fx.Provide(func(s Settings) *Client { ... }))
//
// Users set plugins.registry.timeout in the file, the environment or a flag, like any other
// key. It appears in "kafka-gateway config" and in "kafka-gateway help keys".
package pluginconfig

import (
	"errors"
	"strings"

	"go.uber.org/fx"

	"github.com/iggykafka/gateway/internal/configs/config"
)

// Section declares the section plugins.<name> and provides its value, of the struct type T.
// Each section needs a type of its own.
//
// Every exported field needs a tag config:"name", or config:"-" if it is not a setting. The
// tag help:"..." describes it. Names consist of lower-case letters, digits and underscores.
// A field may be a string, a bool, a signed integer, a float, a time.Duration, a []string,
// a struct, or a map from strings to structs, whose entries the user names. An option may
// follow the name:
//
//	secret  the value is never shown
//	size    the integer counts bytes and accepts units, as in 64KiB
//	path    the string names a file; ~ and ${VARIABLE} are expanded
//
// If T has a method Validate() error, an error from it prevents startup. A line of the form
// "name: problem" is reported with the full key and the origin of its value.
//
// If T has a method Diagnose(context.Context) (warnings []string, err error), doctor calls it to
// check the servers that the plugin uses. It returns errors.ErrUnsupported if there are none.
func Section[T any](name string, defaults T) fx.Option {
	declare := func(p params[T]) (config.Plugin, error) {
		section, err := config.NewPlugin(name, defaults)
		if err == nil && p.Override != nil {
			p.Override(section.Value().(*T))
		}
		return section, err
	}
	provide := func(p params[T]) (settings T, err error) {
		for _, section := range p.Loaded {
			if loaded, ok := section.Value().(*T); ok {
				return *loaded, nil
			}
		}
		section, err := declare(p) // nothing was loaded, as in gatewaytest
		if err != nil {
			return settings, err
		}
		var report config.Report
		if !(config.Plugins{section}).Validate(&report) {
			return settings, errors.New(strings.Join(report.Problems(), "\n"))
		}
		return *section.Value().(*T), nil
	}
	return fx.Options(
		fx.Provide(provide, fx.Annotate(declare, fx.ResultTags(`group:"gateway.plugin_sections"`))),
		fx.Invoke(func(T) {}), // validate even if nothing uses the settings
	)
}

// Override changes the defaults of the section of type T. It is for tests, and for programs
// that use app.Options and so load no configuration. A gateway takes one for each type.
//
//	gatewaytest.Start(t, Module, pluginconfig.Override(func(s *Settings) { s.Token = "test" }))
func Override[T any](change func(*T)) fx.Option {
	return fx.Options(
		fx.Supply(override[T](change)),
		fx.Invoke(func(T) {}), // fail if there is no such section
	)
}

type override[T any] func(*T)

type params[T any] struct {
	fx.In
	Override override[T]    `optional:"true"`
	Loaded   config.Plugins `optional:"true"`
}
