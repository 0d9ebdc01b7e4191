package avro

import (
	"cmp"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// Outline hashes the names in a text, which need not be valid.
func Outline(text string) uint64 {
	l := &syntax.Lexer{Rest: text}
	return avroOutline(l, l.Next(), 0)
}

// avroOutline hashes the name of the first named type, and the names of its fields. first is the first token of the
// JSON value, which it consumes.
func avroOutline(l *syntax.Lexer, first string, depth int) (sum uint64) {
	if first != "{" && first != "[" || depth > syntax.MaxSchemaDepth {
		l.Skip(first)
		return 0
	}
	if first == "[" {
		// Only the first named branch counts. Libraries may print a later one inside it.
		l.Items(func(first string) { sum = cmp.Or(sum, avroOutline(l, first, depth+1)) })
		return sum
	}
	var kind, name, namespace string
	inner := map[string]uint64{}
	l.Members(func(key, first string) {
		switch key {
		case "type":
			kind = syntax.Unquoted(first)
		case "name":
			name = syntax.Unquoted(first)
		case "namespace":
			namespace = syntax.Unquoted(first)
		}
		switch {
		case key == "type" || key == "items" || key == "values":
			inner[key] = avroOutline(l, first, depth+1)
		case key == "fields" && first == "[":
			inner[key] = avroFieldsOutline(l)
		default:
			l.Skip(first)
		}
	})
	switch kind {
	case "record", "error":
		return syntax.Hash(fullName(name, namespace)) + inner["fields"]
	case "enum", "fixed":
		return syntax.Hash(fullName(name, namespace))
	case "array":
		return inner["items"]
	case "map":
		return inner["values"]
	}
	return inner["type"]
}

func avroFieldsOutline(l *syntax.Lexer) (sum uint64) {
	l.Items(func(first string) {
		if first != "{" {
			l.Skip(first)
			return
		}
		var name string
		l.Members(func(key, first string) {
			if key == "name" {
				name = syntax.Unquoted(first)
			}
			l.Skip(first)
		})
		sum += syntax.Hash(name)
	})
	return sum
}
