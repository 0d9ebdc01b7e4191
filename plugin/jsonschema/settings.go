package jsonschema

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Settings is the configuration section plugins.jsonschema.
type Settings struct {
	Rules         map[string]Rule `config:"rules"`
	ExcludeTopics []string        `config:"exclude_topics" help:"Topics that are not validated even if they match, with the same wildcards. _schemas and __kafka_gateway_* never are."`
	MaxValueBytes int             `config:"max_value_bytes,size" help:"The largest record value that is validated. Larger values are rejected."`
}

// Rule assigns a schema to topics. A value must match the schemas of all rules for its topic.
type Rule struct {
	Topics []string `config:"topics" help:"The topics whose record values must match the schema. In a name, * matches any characters and ? matches one."`
	Schema string   `config:"schema,path" help:"The JSON Schema file. It may refer to other local files, but not to URLs."`
	Framed bool     `config:"framed" help:"Also accept values that begin with the five-byte prefix of a schema registry's serializers. The schema ID in it is not checked."`
}

// Validate reports every invalid setting.
func (s Settings) Validate() error {
	var errs []error
	if s.MaxValueBytes < 1 {
		errs = append(errs, errors.New("max_value_bytes: must be at least 1"))
	}
	for _, name := range slices.Sorted(maps.Keys(s.Rules)) {
		if len(s.Rules[name].Topics) == 0 {
			errs = append(errs, fmt.Errorf("rules.%s.topics: is required", name))
		}
		if s.Rules[name].Schema == "" {
			errs = append(errs, fmt.Errorf("rules.%s.schema: is required", name))
		}
	}
	return errors.Join(errs...)
}
