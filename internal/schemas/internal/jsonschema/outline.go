package jsonschema

import "github.com/iggykafka/gateway/internal/schemas/internal/syntax"

// Outline returns a cheap hash of the keys and strings in a schema's text, which need not be valid. See schemas.Outline
// for its use.
func Outline(text string) uint64 {
	l := &syntax.Lexer{Rest: text}
	return jsonOutline(l, l.Next(), 0)
}

// jsonOutline hashes the JSON value that begins with the token first. It adds up the hashes of members and items, so
// that their order does not matter.
func jsonOutline(l *syntax.Lexer, first string, depth int) (sum uint64) {
	switch {
	case depth > syntax.MaxSchemaDepth:
		l.Skip(first)
	case first == "[":
		l.Items(func(first string) { sum += jsonOutline(l, first, depth+1) })
	case first == "{":
		members := map[string]uint64{} // the last of a repeated key counts
		l.Members(func(key, first string) { members[key] = jsonOutline(l, first, depth+1) })
		for key, value := range members {
			sum += syntax.Hash(syntax.Hash(key) + value)
		}
	default:
		sum = syntax.Hash(syntax.Unquoted(first))
	}
	return sum
}
