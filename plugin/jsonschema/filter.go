package jsonschema

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/schemas/jsondoc"
	"github.com/iggykafka/gateway/plugin"
	"github.com/iggykafka/gateway/plugin/internal/validation"
)

// rule is a [Rule] with its compiled schema. If framed is set, a value may have a schema registry's prefix.
type rule struct {
	name   string
	topics []string
	schema *jsondoc.Schema
	framed bool
}

func (r rule) covers(topic string) bool {
	return slices.ContainsFunc(r.topics, func(pattern string) bool {
		ok, _ := path.Match(pattern, topic) // the gateway refuses invalid patterns
		return ok
	})
}

// validator rejects a produced record unless its value matches the schemas of all rules for its topic.
type validator struct {
	rules         []rule
	maxValueBytes int
	memory        *validation.Memory
}

// newFilter compiles the schemas. Without rules, the filter does nothing.
func newFilter(s Settings, log *zap.Logger) (plugin.Filter, error) {
	if len(s.Rules) == 0 {
		return plugin.Filter{}, nil
	}
	v := &validator{maxValueBytes: s.MaxValueBytes, memory: validation.NewMemory()}
	filter := plugin.Filter{ExcludeTopics: validation.Excluded(s.ExcludeTopics), Produce: v.validate}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(s.Rules)) {
		r := s.Rules[name]
		schema, err := compile(r.Schema)
		if err != nil {
			errs = append(errs, fmt.Errorf("rules.%s.schema: %w", name, err))
			continue
		}
		for _, err := range schema.Unsupported {
			log.Warn("a schema has a pattern that cannot be applied; values that it applies to are rejected until you change it",
				zap.String("rule", name), zap.String("schema", r.Schema), zap.Error(err))
		}
		v.rules = append(v.rules, rule{name, r.Topics, schema, r.Framed})
		filter.Topics = append(filter.Topics, r.Topics...)
	}
	return filter, errors.Join(errs...)
}

func (v *validator) validate(ctx context.Context, call handler.Call, r *plugin.Record) error {
	switch {
	case r.Value == nil: // a tombstone
		return nil
	case len(r.Value) > v.maxValueBytes:
		return validation.Reject(fmt.Errorf("invalid value: %d bytes exceed plugins.jsonschema.max_value_bytes (%d)", len(r.Value), v.maxValueBytes))
	}
	text, framed := unframe(r.Value)
	rules, cost := make([]*rule, 0, 4), 0
	for i := range v.rules {
		rule := &v.rules[i]
		if !rule.covers(r.Topic) {
			continue
		}
		if framed && !rule.framed {
			return validation.Reject(fmt.Errorf("invalid value: it has a schema registry prefix, but rule %s does not set framed", rule.name))
		}
		rules = append(rules, rule)
		cost = max(cost, rule.schema.Cost(text))
	}
	err := v.memory.Check(ctx, call.Peer, r.Topic, cost, func() error { return check(ctx, rules, text) })
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ctx.Err()): // the value may be valid
		return ctx.Err()
	}
	return validation.Reject(err)
}

func check(ctx context.Context, rules []*rule, text []byte) error {
	doc, err := jsondoc.Parse(text)
	if err != nil {
		return fmt.Errorf("invalid value: %w", err)
	}
	for _, rule := range rules {
		switch err := rule.schema.Validate(ctx, doc); {
		case errors.Is(err, jsondoc.ErrInvalidSchema):
			return fmt.Errorf("rule %s: %w", rule.name, err)
		case err != nil:
			return fmt.Errorf("value does not match schema %s: %w", rule.name, jsondoc.Describe(err))
		}
	}
	return nil
}

// unframe removes a schema registry's prefix: a zero byte, with which no JSON text begins, and a
// 32-bit schema ID.
func unframe(value []byte) (text []byte, framed bool) {
	const prefix = 5
	if len(value) < prefix || value[0] != 0 {
		return value, false
	}
	return value[prefix:], true
}
