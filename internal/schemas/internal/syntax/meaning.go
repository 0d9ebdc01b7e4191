package syntax

import (
	"crypto/sha256"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// JSONMeaning identifies a JSON Schema by its value. White space, escapes, the order of members and
// the notation of numbers do not count. Annotations do, so that a new description is a new version.
func JSONMeaning(n Node) Digest { return sha256.Sum256(n.appendCanonical(nil)) }

// ByKey returns the members of an object. Of a repeated key, the last counts, as in JSON libraries.
func (n Node) ByKey() map[string]Node {
	members := make(map[string]Node, len(n.Keys))
	for i, key := range n.Keys {
		members[key] = n.Children[i]
	}
	return members
}

// appendCanonical appends a text that only equal values have.
func (n Node) appendCanonical(out []byte) []byte {
	switch token := n.Token.(type) {
	case nil:
		return append(out, "null"...)
	case bool:
		return strconv.AppendBool(out, token)
	case string:
		return strconv.AppendQuote(out, token)
	case json.Number:
		return append(out, CanonicalNumber(token)...)
	}
	if n.Token == Object {
		return AppendMembers(out, n.ByKey())
	}
	out = append(out, '[')
	for _, child := range n.Children {
		out = append(child.appendCanonical(out), ',')
	}
	return append(out, ']')
}

// AppendMembers appends a text that only equal objects have.
func AppendMembers(out []byte, members map[string]Node) []byte {
	out = append(out, '{')
	for _, key := range slices.Sorted(maps.Keys(members)) {
		out = append(members[key].appendCanonical(strconv.AppendQuote(out, key)), ',')
	}
	return append(out, '}')
}

// CanonicalNumber reads a number as Java and Python do: an integer exactly, and any other as a double.
func CanonicalNumber(n json.Number) string {
	value, err := n.Float64()
	switch {
	case n == "-0":
		return "0"
	case err != nil || IsInteger(n):
		return n.String()
	case value == math.Trunc(value) && math.Abs(value) < 1e21: // JavaScript prints these as integers
		return strconv.FormatFloat(value, 'f', -1, 64)
	}
	return strconv.FormatFloat(value, 'g', -1, 64)
}

// IsInteger reports whether a number is written without a fraction or an exponent.
func IsInteger(n json.Number) bool { return !strings.ContainsAny(n.String(), ".eE") }
