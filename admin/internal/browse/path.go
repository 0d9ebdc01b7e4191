package browse

import (
	"regexp"
	"strings"
)

// path names a field of a JSON document, as the left side of a comparison does.
type path struct {
	// text is in lower case, with a dot before each name, or two if the name may be at any depth. It is
	// empty for the document itself.
	text string
	// segments are the parts of text after each dot: .items.0..sku has "items", "0", "" and "sku".
	segments []string
}

// progress is the number of a path's segments that have matched on the way to a value in a document.
type progress int

// subscript matches [], [*], [0], ['name'] and ["name"], each with an optional dot before it.
var subscript = regexp.MustCompile(`\.?\[\s*(?:\*|(\d+)|'([^']*)'|"([^"]*)")?\s*\]`)

// parsePath reads a path in the notation of JSONPath, jq or JavaScript.
func parsePath(text string) path {
	text = subscript.ReplaceAllStringFunc(strings.ToLower(text), func(s string) string {
		if name := strings.Join(subscript.FindStringSubmatch(s)[1:], ""); name != "" {
			return "." + name
		}
		return "" // a path applies to every element of an array anyway
	})
	if text == "$" || strings.HasPrefix(text, "$.") { // but $ref is a name
		text = text[1:]
	} else if text != "" && text[0] != '.' {
		text = "." + text
	}
	return path{text: text, segments: strings.Split(text, ".")[1:]}
}

// end is the progress at the field that the path names.
func (p path) end() progress { return progress(len(p.segments)) }

// enter returns the candidates inside an object's member or an array's element, given those outside it.
// name is the member's name in lower case, or the element's index.
func (p path) enter(candidates []progress, name string) (inner []progress) {
	for _, at := range candidates {
		atAnyDepth := at+1 < p.end() && p.segments[at] == ""
		if atAnyDepth {
			inner = append(inner, at) // the next segment may also match further down
			at++
		}
		if next, ok := p.match(at, name); ok {
			inner = append(inner, next)
		}
	}
	return inner
}

// match reports whether name comes next in the path, and returns the progress after it. A name with dots,
// such as "user.id", matches several segments.
func (p path) match(at progress, name string) (next progress, ok bool) {
	for part := range strings.SplitSeq(name, ".") {
		if at == p.end() || p.segments[at] != part {
			return 0, false
		}
		at++
	}
	return at, true
}
