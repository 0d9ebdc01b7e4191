package schemas

import (
	"encoding/json"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// DetectType tells an Avro schema from a JSON Schema, since both are kept in .json files. ok is false
// for a text that could be either, such as {"type": "string"}, or neither.
func DetectType(text string) (_ sr.SchemaType, ok bool) {
	if text = strings.TrimSpace(text); strings.HasPrefix(text, "[") || strings.HasPrefix(text, `"`) {
		return sr.TypeAvro, true
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal([]byte(text), &fields) != nil { // Avro may have comments
		_, err := Parse(sr.TypeAvro, text, nil)
		return sr.TypeAvro, err == nil
	}
	switch string(fields["type"]) {
	case `"record"`, `"error"`, `"enum"`, `"fixed"`, `"map"`, `"int"`, `"long"`, `"float"`, `"double"`, `"bytes"`:
		return sr.TypeAvro, true
	case `"object"`, `"integer"`, `"number"`:
		return sr.TypeJSON, true
	}
	for _, keyword := range []string{"$schema", "$id", "$ref", "$defs", "definitions", "properties", "oneOf", "anyOf", "allOf", "enum", "const", "title", "pattern", "format"} {
		if fields[keyword] != nil {
			return sr.TypeJSON, true
		}
	}
	if items := string(fields["items"]); strings.HasPrefix(items, `"`) || strings.HasPrefix(items, "{") && syntax.CheckNesting(items) == nil {
		return DetectType(items)
	}
	return sr.TypeAvro, fields["logicalType"] != nil
}
