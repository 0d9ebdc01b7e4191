package browse

import (
	"bytes"
	"encoding/json"
	"errors"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// maxDepth is how deeply nested a field may be.
const maxDepth = 64

var errTooDeep = errors.New("JSON is nested too deeply")

// comparison is a search of the form PATH=VALUE, such as user.id=42. Like any search, it ignores case.
type comparison struct {
	path   path
	value  string
	quoted bool // only a string can be equal
}

var (
	// equality matches PATH=VALUE, also with == or ===, but not with an operator such as != or >=.
	equality = regexp.MustCompile(`(?s)^([^=]*[^=!<>~])={1,3}(.*)$`)
	// member matches PATH:VALUE, and "NAME": VALUE as it is copied from a document.
	member = regexp.MustCompile(`(?s)^("[^"]+"|'[^']+'|[\pL_$.][^\s:=]*)\s*:(.+?),?$`)
	// wrapped matches a comparison in an object's braces, in JSONPath's [?(@...)] or in jq's select(...).
	// Its groups add up to the same comparison without them.
	wrapped = regexp.MustCompile(`(?s)^(?:\{(.*)\}|([^=]*)\[\?\(@(.*)\)\]|([^=]*?)[\s|]*select\((\..*)\))$`)
)

// parseComparison accepts the paths of JSONPath, jq and JavaScript. It returns nil for any other text.
func parseComparison(text string) *comparison {
	text = strings.TrimSpace(text)
	if parts := wrapped.FindStringSubmatch(text); parts != nil {
		text = strings.TrimSpace(strings.Join(parts[1:], ""))
	}
	pathText, value, ok := splitComparison(text)
	if !ok {
		return nil
	}
	pathText, _ = unquote(strings.TrimSpace(pathText))
	c := &comparison{path: parsePath(pathText)}
	c.value, c.quoted = unquote(strings.TrimSpace(value))
	return c
}

// splitComparison splits PATH:VALUE or PATH=VALUE. A text with both signs, such as dc:title=Dune, is split at
// the equals sign, unless it begins with a quoted name.
func splitComparison(text string) (path, value string, ok bool) {
	beginsQuoted := strings.HasPrefix(text, `"`) || strings.HasPrefix(text, "'")
	parts := member.FindStringSubmatch(text)
	if parts == nil || strings.Contains(text, "=") && !beginsQuoted {
		parts = equality.FindStringSubmatch(text)
	}
	if parts == nil {
		return "", "", false
	}
	return parts[1], parts[2], true
}

// unquote returns the contents of a JSON string or of single quotes, and any other text as it is.
func unquote(text string) (_ string, quoted bool) {
	if len(text) > 1 && text[0] == '\'' && text[len(text)-1] == '\'' {
		return text[1 : len(text)-1], true
	}
	quoted = strings.HasPrefix(text, `"`) && json.Unmarshal([]byte(text), &text) == nil
	return text, quoted
}

// holdsIn reports whether a JSON document has the value at the path. The path may also begin with
// part, which is .key or .value and names the document itself. holdsIn reads a token at a time,
// because a decoded document can be many times larger than its text.
func (c *comparison) holdsIn(part string, document []byte) bool {
	if c.path.text == part && strings.EqualFold(string(document), c.value) && document != nil {
		return true // a plain key is not JSON
	}
	d := json.NewDecoder(bytes.NewReader(document))
	d.UseNumber()
	afterPart := c.path.enter([]progress{0}, strings.TrimPrefix(part, "."))
	found, _ := c.find(d, append(afterPart, 0), 0)
	return found
}

// find reads the next JSON value, and reports whether the comparison holds in it. candidates has each way
// in which the path can have led to this value.
func (c *comparison) find(d *json.Decoder, candidates []progress, depth int) (found bool, err error) {
	if len(candidates) == 0 {
		return false, d.Decode(new(json.RawMessage)) // skips the value
	}
	token, err := d.Token()
	opening, nested := token.(json.Delim)
	switch {
	case err != nil:
		return false, err
	case !nested:
		return slices.Contains(candidates, c.path.end()) && c.equals(token), nil
	case depth == maxDepth:
		return false, errTooDeep
	}
	slices.Sort(candidates)
	candidates = slices.Compact(candidates) // or they could double at each level
	for i := 0; d.More(); i++ {
		var inner []progress
		if opening == '[' {
			// The path may name this element's index. It also applies to every element without naming one.
			inner = append(c.path.enter(candidates, strconv.Itoa(i)), candidates...)
		} else {
			if token, err = d.Token(); err != nil {
				return false, err
			}
			name, _ := token.(string)
			inner = c.path.enter(candidates, strings.ToLower(name))
		}
		if found, err = c.find(d, inner, depth+1); found || err != nil {
			return found, err
		}
	}
	_, err = d.Token() // the closing bracket or brace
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
