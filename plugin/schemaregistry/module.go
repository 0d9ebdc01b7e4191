// Package schemaregistry is a plugin that validates produced record values against their Avro,
// Protobuf or JSON schemas in a Confluent-compatible registry. It does nothing until
// plugins.schemaregistry.topics is set.
//
// This package is for programs that list their modules themselves, instead of gateway.Plugins(). Only [Module] and
// the names that the manual shows are promised to stay.
//
// Strings must be UTF-8, and a Protobuf message needs its required fields. For the subject strategies,
// the record name of a JSON Schema is its title.
//
// A schema that cannot be fetched delays only the connection that needs it, for up to ten seconds. If
// the URL lists several servers, the next one is tried after an error or half a second.
package schemaregistry

import (
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/pluginconfig"
	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/plugin"
	"github.com/iggykafka/gateway/plugin/internal/validation"
)

type builtinRegistry struct {
	fx.In
	Local *schemas.Local `optional:"true"`
}

// Module is the plugin. gateway.Plugins includes it.
var Module = plugin.New("schemaregistry", plugin.Concurrent, pluginconfig.Section("schemaregistry", Settings{SubjectStrategies: []string{"topic_name"}}),
	func(s Settings, lifecycle fx.Lifecycle, log *zap.Logger, builtin builtinRegistry) (plugin.Filter, error) {
		if len(s.Topics) == 0 {
			return plugin.Filter{}, nil
		}
		registry, err := s.open(builtin.Local)
		if err != nil {
			return plugin.Filter{}, err
		}
		lifecycle.Append(fx.StopHook(registry.Close))
		return plugin.Filter{
			Topics: s.Topics, ExcludeTopics: validation.Excluded(s.ExcludeTopics), Produce: newValidator(registry, s.strategies(), log).validate,
		}, nil
	})
