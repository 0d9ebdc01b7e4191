package jsonschema

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Confluent's registry accepts schemas that their metaschema refuses, and many public schemas rely on
// that. This file removes such flaws from a document before it is compiled, where that changes the
// verdict on no record. The stored text keeps them.

const draft7 = "http://json-schema.org/draft-07/schema#"

// builtInDialect matches the metaschemas that the library has.
var builtInDialect = regexp.MustCompile(`^(https?://)?json-schema\.org/((draft-0[467]/)?schema|draft/(2019-09|2020-12)/(schema|meta/[a-z-]+))(#|$)`)

// repairer repairs one document.
type repairer struct {
	// isMetaschema reports whether a URL names one of the schema's references.
	isMetaschema func(url string) bool
}

// repairDocument repairs a document in place. If it names no draft, it gets draft 7, which is the default of
// Confluent's registry but not that of the library.
func (r repairer) repairDocument(doc any) {
	root, ok := doc.(map[string]any)
	if !ok {
		return
	}
	if _, named := root["$schema"]; !named {
		root["$schema"] = draft7
	}
	dialect, _ := root["$schema"].(string)
	r.repair(root, !strings.Contains(dialect, "json-schema.org/draft-04/schema"))
}

// repair repairs a schema, or a list of schemas.
//
// It also descends below unknown keywords, because a $ref can lead there. But an object there need not be a schema, so
// its key "examples" may be a mere name. hasExamples says that this key is certain to be the keyword. It is false below
// an unknown keyword, and in draft 4, which has no such keyword.
func (r repairer) repair(value any, hasExamples bool) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			r.repair(item, hasExamples)
		}
	case map[string]any:
		r.repairDialect(value)
		repairLists(value)
		repairExamples(value, hasExamples)
		for keyword, member := range value {
			r.repairKeyword(keyword, member, hasExamples)
		}
	}
}

func (r repairer) repairKeyword(keyword string, value any, hasExamples bool) {
	switch keyword {
	case "const", "enum", "default", "examples": // these hold data
	case "properties", "patternProperties", "definitions", "$defs", "dependencies", "dependentSchemas":
		byName, _ := value.(map[string]any)
		for _, schema := range byName {
			r.repair(schema, hasExamples)
		}
	case "allOf", "anyOf", "oneOf", "not", "if", "then", "else", "items", "prefixItems", "additionalItems", "unevaluatedItems",
		"contains", "additionalProperties", "unevaluatedProperties", "propertyNames", "contentSchema":
		r.repair(value, hasExamples)
	default:
		r.repair(value, false)
	}
}

// repairDialect reads an unknown $schema as draft 7.
func (r repairer) repairDialect(schema map[string]any) {
	dialect, ok := schema["$schema"].(string)
	if !ok || builtInDialect.MatchString(dialect) {
		return
	}
	if url, _, _ := strings.Cut(dialect, "#"); !r.isMetaschema(url) {
		schema["$schema"] = draft7
	}
}

// repairLists removes repeated items, and an empty list of required properties, which draft 4 refuses.
func repairLists(schema map[string]any) {
	for _, keyword := range []string{"required", "enum", "type"} {
		if list, ok := schema[keyword].([]any); ok {
			schema[keyword] = distinct(list)
		}
	}
	if list, ok := schema["required"].([]any); ok && len(list) == 0 {
		delete(schema, "required")
	}
}

// repairExamples puts a single example into a list.
func repairExamples(schema map[string]any, hasExamples bool) {
	switch example := schema["examples"].(type) {
	case []any:
	case nil:
		delete(schema, "examples")
	case string, json.Number:
		schema["examples"] = []any{example}
	default:
		if hasExamples { // otherwise it may be a schema with that name
			schema["examples"] = []any{example}
		}
	}
}

func distinct(values []any) []any {
	seen := make(map[string]bool, len(values))
	return slices.DeleteFunc(values, func(value any) bool {
		key := string(appendKey(nil, value))
		repeated := seen[key]
		seen[key] = true
		return repeated
	})
}

// appendKey appends a text that only equal values have.
func appendKey(key []byte, value any) []byte {
	switch value := value.(type) {
	case bool:
		return strconv.AppendBool(key, value)
	case string:
		return strconv.AppendQuote(key, value)
	case json.Number:
		return append(key, exactNumber(value)...)
	case []any:
		key = append(key, '[')
		for _, item := range value {
			key = append(appendKey(key, item), ',')
		}
		return append(key, ']')
	case map[string]any:
		key = append(key, '{')
		for _, name := range slices.Sorted(maps.Keys(value)) {
			key = append(appendKey(strconv.AppendQuote(key, name), value[name]), ',')
		}
		return append(key, '}')
	}
	return append(key, "null"...)
}

// exactNumber returns the same text for equal numbers: 10, 10.0 and 1e1 all become 1e1. It neither rounds a number nor
// expands its exponent.
func exactNumber(n json.Number) string {
	text, negative := strings.CutPrefix(strings.ToLower(n.String()), "-")
	mantissa, exponent, hasExponent := strings.Cut(text, "e")
	power, err := strconv.ParseInt(exponent, 10, 32)
	if hasExponent && err != nil {
		return n.String()
	}
	whole, fraction, _ := strings.Cut(mantissa, ".")
	digits := strings.TrimRight(whole+fraction, "0")
	power += int64(len(whole) - len(digits))
	digits = strings.TrimLeft(digits, "0")
	switch {
	case digits == "":
		return "0"
	case negative:
		digits = "-" + digits
	}
	return digits + "e" + strconv.FormatInt(power, 10)
}
