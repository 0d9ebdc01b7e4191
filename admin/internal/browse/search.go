package browse

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/admin/internal/payload"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/schemas"
)

// Scope is the part of a record that is searched.
type Scope string

// The scopes.
const (
	Anywhere  Scope = "all"
	InKeys    Scope = "keys"
	InValues  Scope = "values"
	InHeaders Scope = "headers"
)

// Search selects the records that contain a text, ignoring case. It looks at whole fields, both
// raw and decoded, and at the names and values of headers, with and without JSON's escapes.
// NAME:VALUE or NAME=VALUE also selects the records with exactly that header, and NAME: those with any value.
// A text of the form PATH=VALUE also selects the keys and values whose JSON has that field. If that
// value is a number, the text does not match the start of a longer number. The zero value selects everything.
type Search struct {
	Text  string
	Scope Scope
}

// Reading is how the text of a search is understood as a comparison.
type Reading struct {
	// Path is in JSONPath's notation, such as $.user.id.
	Path, Value string
	// OnlyStrings is set if the value was quoted, so that a number does not equal it.
	OnlyStrings bool
}

// Comparison returns nil if the search is only for a text.
func (s Search) Comparison() *Reading {
	c := parseComparison(s.Text)
	if c == nil || s.Scope == InHeaders {
		return nil
	}
	return &Reading{"$" + c.path.text, c.value, c.quoted}
}

func (s Search) covers(scope Scope) bool { return s.Scope == Anywhere || s.Scope == scope }

// Decoder converts a key or value to JSON; see [schemas.TopicDecoder.Decode].
type Decoder func(part schemas.Part, data []byte, header schemas.HeaderFunc) (*schemas.Decoded, error)

// contents decodes, searches and copies the fields of records for one page.
type contents struct {
	query      *Query
	spent      *budget
	needle     []byte      // in lower case
	comparison *comparison // nil unless the text is one
	// endsInNumber is set if the needle is a comparison that ends in a number.
	endsInNumber bool
	// undecoded is the first reason why a field that was searched could not be decoded.
	undecoded error
}

func newContents(q *Query, spent *budget) *contents {
	c := &contents{query: q, spent: spent, needle: bytes.ToLower([]byte(q.Search.Text)), comparison: parseComparison(q.Search.Text)}
	c.endsInNumber = c.comparison != nil && decimal.MatchString(c.comparison.value) && strings.HasSuffix(q.Search.Text, c.comparison.value)
	return c
}

// headerSeparators can stand between a header's name and its value in a search.
var headerSeparators = []string{":", ": ", "=", " = ", "==", " == "}

var decimal = regexp.MustCompile(`^-?\d+(\.\d+)?$`)

func (c *contents) searching() bool { return len(c.needle) > 0 }

// copy fills in the entry's fields, and reports false if the search does not select the record.
func (c *contents) copy(e *Entry, r *record.Record) bool {
	key, value := wholeField{raw: r.Key, part: schemas.Key}, wholeField{raw: r.Value, part: schemas.Value}
	if c.searching() && !c.inHeaders(r) && !c.inField(InKeys, &key, r) && !c.inField(InValues, &value, r) {
		return false
	}
	limits := c.query.Limits
	e.Key, e.Value, e.HeaderCount = c.shorten(&key, r, limits.Key), c.shorten(&value, r, limits.Value), r.Headers.Len()
	spare := limits.LongHeaders
	for h := r.Headers; len(e.Headers) < limits.Headers && h.Next(); {
		header := Header{newField(h.Name, limits.Header), newField(h.Value, limits.Header+spare)}
		spare -= max(len(header.Value.Data)-limits.Header, 0)
		e.Headers = append(e.Headers, header)
	}
	return true
}

// wholeField is a key or value that is decoded when first needed.
type wholeField struct {
	raw  []byte
	part schemas.Part

	tried   bool
	decoded *schemas.Decoded
	err     error
}

func (c *contents) decode(f *wholeField, r *record.Record) {
	if f.tried || c.query.Decode == nil {
		return
	}
	header := func(name string) (value []byte) {
		for h := r.Headers; h.Next(); {
			if string(h.Name) == name {
				value = h.Value
			}
		}
		return value
	}
	f.tried = true
	f.decoded, f.err = c.query.Decode(f.part, f.raw, header)
	if f.decoded != nil {
		c.spent.bytes += len(f.decoded.JSON)
	}
}

func (c *contents) shorten(f *wholeField, r *record.Record, limit int) Field {
	field := newField(f.raw, limit)
	c.decode(f, r)
	switch {
	case f.err != nil:
		field.Undecoded = f.err.Error()
	case f.decoded != nil:
		field.JSON, field.Schema = new(newField(f.decoded.JSON, limit)), f.decoded.Schema.String()
		field.SchemaID = f.decoded.Schema.ID
		field.Avro = f.decoded.Schema.IsAvro()
		field.Times = timeNotes(f.decoded.Times, limit)
		if f.decoded.Incomplete != nil {
			field.Schema += "; " + f.decoded.Incomplete.Error()
		}
	}
	return field
}

// timeNotes formats the times in the first bytes of decoded JSON.
func timeNotes(times []schemas.Time, limit int) payload.Notes {
	notes := payload.Notes{}
	for _, t := range times {
		if t.End <= limit {
			notes[t.End] = t.String()
		}
	}
	return notes
}

// maxEscaping is how deeply JSON may be nested in JSON strings for a search to see through it.
const maxEscaping = 3

// in reports whether text contains the needle.
func (c *contents) in(text []byte) bool { return matchesUnescaped(text, c.contains) }

// matchesUnescaped reports whether text matches in lower case, as it is or after up to maxEscaping rounds of removing
// JSON's escapes.
func matchesUnescaped(text []byte, matches func([]byte) bool) bool {
	for level := 0; !matches(bytes.ToLower(text)); level++ {
		plain := payload.UnescapeJSON(text)
		if level == maxEscaping || len(plain) == len(text) {
			return false
		}
		text = plain
	}
	return true
}

// contains reports whether a text in lower case has the needle.
func (c *contents) contains(text []byte) bool {
	for {
		at := bytes.Index(text, c.needle)
		if at < 0 {
			return false
		}
		if !c.endsInNumber || !continuesNumber(text[at+len(c.needle):]) {
			return true
		}
		text = text[at+1:]
	}
}

// continuesNumber reports whether a text begins with further digits, or with a fraction.
func continuesNumber(text []byte) bool {
	text = bytes.TrimPrefix(text, []byte("."))
	return len(text) > 0 && '0' <= text[0] && text[0] <= '9'
}

func (c *contents) inField(scope Scope, f *wholeField, r *record.Record) bool {
	if !c.query.Search.covers(scope) {
		return false
	}
	c.decode(f, r)
	if c.undecoded == nil {
		c.undecoded = f.err
	}
	selects := func(text []byte) bool {
		return c.in(text) || c.comparison != nil && c.comparison.holdsIn("."+string(f.part), text)
	}
	return f.decoded != nil && selects(f.decoded.JSON) || selects(f.raw)
}

func (c *contents) inHeaders(r *record.Record) bool {
	for h := r.Headers; c.query.Search.covers(InHeaders) && h.Next(); {
		if c.in(h.Name) || c.in(h.Value) || c.isHeader(h.Name, h.Value) {
			return true
		}
	}
	return false
}

// isHeader reports whether the needle is a header's name and a separator, followed by the whole value or by nothing.
func (c *contents) isHeader(name, value []byte) bool {
	afterName, named := bytes.CutPrefix(c.needle, bytes.ToLower(name))
	return named && slices.ContainsFunc(headerSeparators, func(separator string) bool {
		wanted, separated := strings.CutPrefix(string(afterName), separator)
		unquoted, _ := unquote(wanted)
		equal := func(text []byte) bool { return string(text) == wanted || string(text) == unquoted }
		return separated && (wanted == "" || matchesUnescaped(value, equal))
	})
}
