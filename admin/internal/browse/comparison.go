package browse

import (
	"bytes"
	"encoding/json"
	"errors"
	"math/big"
	"strconv"
	"strings"
)

// maxDepth is how deeply nested a field may be.
const maxDepth = 64

var errTooDeep = errors.New("JSON is nested too deeply")

// comparison is a search of the form PATH=VALUE, such as user.id=42. Like any search, it ignores case.
type comparison struct {
	path   string // in lower case, with a dot before each name
	value  string
	quoted bool // only a string can be equal
}

// parseComparison returns nil for any other text.
func parseComparison(text string) *comparison {
	path, value, ok := strings.Cut(text, "=")
	if path = strings.TrimSpace(path); !ok || path == "" {
		return nil
	}
	c := &comparison{path: "." + strings.ToLower(path), value: strings.TrimSpace(value)}
	c.quoted = strings.HasPrefix(c.value, `"`) && json.Unmarshal([]byte(c.value), &c.value) == nil
	return c
}

// holdsIn reports whether a JSON document has the value at the path. It reads a token at a time,
// because a decoded document can be many times larger than its text.
func (c *comparison) holdsIn(document []byte) bool {
	d := json.NewDecoder(bytes.NewReader(document))
	d.UseNumber()
	found, _ := c.find(d, c.path, 0)
	return found
}

// find reads the next value. path is the part of c.path that lies within it. In an array, the path
// names an index, or else applies to every element.
func (c *comparison) find(d *json.Decoder, path string, depth int) (found bool, err error) {
	token, err := d.Token()
	opening, nested := token.(json.Delim)
	switch {
	case err != nil:
		return false, err
	case !nested:
		return path == "" && c.equals(token), nil
	case depth == maxDepth:
		return false, errTooDeep
	}
	for i := 0; d.More(); i++ {
		name := strconv.Itoa(i)
		if opening == '{' {
			if token, err = d.Token(); err != nil {
				return false, err
			}
			name, _ = token.(string)
		}
		switch rest, named := strings.CutPrefix(path, "."+strings.ToLower(name)); {
		case named && (rest == "" || rest[0] == '.'):
			found, err = c.find(d, rest, depth+1)
		case opening == '[':
			found, err = c.find(d, path, depth+1)
		default:
			err = d.Decode(new(json.RawMessage))
		}
		if found || err != nil {
			return found, err
		}
	}
	_, err = d.Token()
	return false, err
}

func (c *comparison) equals(token json.Token) bool {
	switch token := token.(type) {
	case string:
		return strings.EqualFold(token, c.value)
	case json.Number:
		return !c.quoted && sameNumber(token.String(), c.value)
	case bool:
		return !c.quoted && strings.EqualFold(strconv.FormatBool(token), c.value)
	}
	return !c.quoted && strings.EqualFold("null", c.value)
}

// sameNumber compares exactly, so that 42 equals 42.0, and large IDs are not rounded.
func sameNumber(a, b string) bool {
	x, errX := strconv.ParseFloat(a, 64)
	y, errY := strconv.ParseFloat(b, 64)
	// Zero and long numbers can have exponents that are too large to compute with.
	if errX != nil || errY != nil || x != y || x == 0 || max(len(a), len(b)) > 100 {
		return a == b || errX == nil && errY == nil && x == 0 && y == 0
	}
	exactX, okX := new(big.Rat).SetString(a)
	exactY, okY := new(big.Rat).SetString(b)
	return okX && okY && exactX.Cmp(exactY) == 0
}
