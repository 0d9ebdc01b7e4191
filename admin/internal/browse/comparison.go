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
	path   string // in lower case, with a dot before each name, or two if it may be at any depth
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
	// subscript matches [], [*], [0], ['name'] and ["name"], each with an optional dot before it.
	subscript = regexp.MustCompile(`\.?\[\s*(?:\*|(\d+)|'([^']*)'|"([^"]*)")?\s*\]`)
)

// parseComparison accepts the paths of JSONPath, jq and JavaScript. It returns nil for any other text.
func parseComparison(text string) *comparison {
	text = strings.TrimSpace(text)
	if parts := wrapped.FindStringSubmatch(text); parts != nil {
		text = strings.TrimSpace(strings.Join(parts[1:], ""))
	}
	parts := member.FindStringSubmatch(text)
	if parts == nil || text[0] != '"' && text[0] != '\'' && strings.Contains(text, "=") { // as in dc:title=Dune
		if parts = equality.FindStringSubmatch(text); parts == nil {
			return nil
		}
	}
	path, _ := unquote(strings.TrimSpace(parts[1]))
	path = subscript.ReplaceAllStringFunc(strings.ToLower(path), func(s string) string {
		if name := strings.Join(subscript.FindStringSubmatch(s)[1:], ""); name != "" {
			return "." + name
		}
		return "" // a path applies to every element of an array anyway
	})
	if path == "$" || strings.HasPrefix(path, "$.") { // but $ref is a name
		path = path[1:]
	} else if path != "" && path[0] != '.' {
		path = "." + path
	}
	c := &comparison{path: path}
	c.value, c.quoted = unquote(strings.TrimSpace(parts[2]))
	return c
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
	if c.path == part && strings.EqualFold(string(document), c.value) && document != nil {
		return true // a plain key is not JSON
	}
	d := json.NewDecoder(bytes.NewReader(document))
	d.UseNumber()
	found, _ := c.find(d, append(within([]string{c.path}, part), c.path), 0)
	return found
}

// within returns what remains of paths inside the member or element step, such as .id or .0.
func within(paths []string, step string) (inner []string) {
	for _, path := range paths {
		if strings.HasPrefix(path, "..") {
			inner, path = append(inner, path), path[1:]
		}
		if rest, named := strings.CutPrefix(path, step); named && (rest == "" || rest[0] == '.') {
			inner = append(inner, rest)
		}
	}
	return inner
}

// find reads the next value. paths are the ends of c.path that can lie within it. In an array, a path
// names an index, or else applies to every element.
func (c *comparison) find(d *json.Decoder, paths []string, depth int) (found bool, err error) {
	if len(paths) == 0 {
		return false, d.Decode(new(json.RawMessage))
	}
	token, err := d.Token()
	opening, nested := token.(json.Delim)
	switch {
	case err != nil:
		return false, err
	case !nested:
		return slices.Contains(paths, "") && c.equals(token), nil
	case depth == maxDepth:
		return false, errTooDeep
	}
	slices.Sort(paths)
	paths = slices.Compact(paths) // or they could double at each level
	for i := 0; d.More(); i++ {
		var inner []string
		if opening == '[' {
			inner = append(within(paths, "."+strconv.Itoa(i)), paths...)
		} else if token, err = d.Token(); err != nil {
			return false, err
		} else {
			name, _ := token.(string)
			inner = within(paths, "."+strings.ToLower(name))
		}
		if found, err = c.find(d, inner, depth+1); found || err != nil {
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
