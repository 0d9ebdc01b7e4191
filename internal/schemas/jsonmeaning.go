package schemas

import (
	"crypto/sha256"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// jsonMeaning identifies a JSON Schema by its value. White space, escapes, the order of members and
// the notation of numbers do not count. Annotations do, so that a new description is a new version.
func jsonMeaning(n jsonNode) digest { return sha256.Sum256(n.appendCanonical(nil)) }

// byKey returns the members of an object. Of a repeated key, the last counts, as in JSON libraries.
func (n jsonNode) byKey() map[string]jsonNode {
	members := make(map[string]jsonNode, len(n.keys))
	for i, key := range n.keys {
		members[key] = n.children[i]
	}
	return members
}

// appendCanonical appends a text that only equal values have.
func (n jsonNode) appendCanonical(out []byte) []byte {
	switch token := n.token.(type) {
	case nil:
		return append(out, "null"...)
	case bool:
		return strconv.AppendBool(out, token)
	case string:
		return strconv.AppendQuote(out, token)
	case json.Number:
		return append(out, canonicalNumber(token)...)
	}
	if n.token == jsonObject {
		return appendMembers(out, n.byKey())
	}
	out = append(out, '[')
	for _, child := range n.children {
		out = append(child.appendCanonical(out), ',')
	}
	return append(out, ']')
}

func appendMembers(out []byte, members map[string]jsonNode) []byte {
	out = append(out, '{')
	for _, key := range slices.Sorted(maps.Keys(members)) {
		out = append(members[key].appendCanonical(strconv.AppendQuote(out, key)), ',')
	}
	return append(out, '}')
}

// canonicalNumber reads a number as Java and Python do: an integer exactly, and any other as a double.
func canonicalNumber(n json.Number) string {
	value, err := n.Float64()
	switch {
	case n == "-0":
		return "0"
	case err != nil || isInteger(n):
		return n.String()
	case value == math.Trunc(value) && math.Abs(value) < 1e21: // JavaScript prints these as integers
		return strconv.FormatFloat(value, 'f', -1, 64)
	}
	return strconv.FormatFloat(value, 'g', -1, 64)
}

func isInteger(n json.Number) bool { return !strings.ContainsAny(n.String(), ".eE") }
