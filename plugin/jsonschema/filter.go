package jsonschema

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"runtime"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/util/jsondoc"
	"github.com/iggykafka/gateway/plugin"
)

// largeValue is the size in bytes above which validations take turns.
const largeValue = 4 << 10

type rule struct {
	name   string
	topics []string
	schema *jsonschema.Schema
	framed bool
}

func (r rule) covers(topic string) bool {
	return slices.ContainsFunc(r.topics, func(pattern string) bool {
		ok, _ := path.Match(pattern, topic) // the gateway refuses invalid patterns
		return ok
	})
}

type validator struct {
	rules         []rule
	maxValueBytes int
	// slots limits how many large values are parsed at once, which bounds their memory.
	// There is one for each CPU, so throughput does not suffer.
	slots chan struct{}
}

// newFilter compiles the schemas. Without rules, the filter does nothing.
func newFilter(s Settings) (plugin.Filter, error) {
	if len(s.Rules) == 0 {
		return plugin.Filter{}, nil
	}
	v := &validator{maxValueBytes: s.MaxValueBytes, slots: make(chan struct{}, runtime.GOMAXPROCS(0))}
	filter := plugin.Filter{Produce: v.validate}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(s.Rules)) {
		r := s.Rules[name]
		schema, err := compile(r.Schema)
		if err != nil {
			errs = append(errs, fmt.Errorf("rules.%s.schema: %w", name, err))
		}
		v.rules = append(v.rules, rule{name, r.Topics, schema, r.Framed})
		filter.Topics = append(filter.Topics, r.Topics...)
	}
	return filter, errors.Join(errs...)
}

func (v *validator) validate(ctx context.Context, _ handler.Call, r *plugin.Record) error {
	switch {
	case r.Value == nil: // a tombstone
		return nil
	case len(r.Value) > v.maxValueBytes:
		return plugin.Reject("invalid value: %d bytes exceed plugins.jsonschema.max_value_bytes (%d)", len(r.Value), v.maxValueBytes)
	case len(r.Value) > largeValue:
		select {
		case v.slots <- struct{}{}:
			defer func() { <-v.slots }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	text, framed := unframe(r.Value)
	if i := slices.IndexFunc(v.rules, func(rule rule) bool { return framed && !rule.framed && rule.covers(r.Topic) }); i >= 0 {
		return plugin.Reject("invalid value: it has a schema registry prefix, but rule %s does not set framed", v.rules[i].name)
	}
	doc, err := jsondoc.Parse(text)
	if err != nil {
		return plugin.Reject("invalid value: %v", err)
	}
	for _, rule := range v.rules {
		if !rule.covers(r.Topic) {
			continue
		}
		if err := rule.schema.Validate(doc); err != nil {
			return plugin.Reject("value does not match schema %s: %s", rule.name, jsondoc.Describe(err))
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
