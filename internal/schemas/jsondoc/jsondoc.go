// Package jsondoc validates untrusted JSON against a JSON Schema, and describes the result.
//
// The validation itself is done by "the library", the imported package jsonschema. The library has no limits of its
// own, so a hostile schema or document could take any amount of time or memory. This package adds those limits. It also
// accepts some schemas that the library would refuse, such as those with Java's syntax in their patterns.
//
// The package uses these terms:
//
//   - A budget is the CPU time and the number of steps that one validation has left.
//   - An instance is one compiled copy of a schema, with its own budget. It serves one validation at a time, so each
//     [Schema] has a pool of instances.
//   - A spare is an instance beyond the first of its schema. It is compiled under load, and dropped after a while.
//   - A pattern is a regular expression. It is linear if Go's engine can run it. Otherwise it backtracks, on the engine
//     regexp2, and is bound to the budget of one instance.
package jsondoc

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
)

// Limits on a JSON document. The validator's memory grows with the product of depth and
// values, and it compares numbers exactly, so 1e999999 would take a megabyte of digits.
const (
	maxDepth          = 64
	maxValues         = 100_000
	maxNumberLength   = 400
	maxExponentDigits = 3
)

// Error describes an invalid document in two forms. Text is for the document's author, and may quote the document.
// WithoutValue quotes nothing from it.
type Error struct {
	Text, WithoutValue string
	cause              error
}

func (e *Error) Error() string { return e.Text }
func (e *Error) Unwrap() error { return e.cause }

// Parse returns the JSON document in text. It fails if the document exceeds the limits above.
func Parse(text []byte) (any, error) {
	if !utf8.Valid(text) {
		return nil, errors.New("not JSON: invalid UTF-8")
	}
	if HasMoreValues(text, maxValues) {
		return nil, fmt.Errorf("more than %d JSON values", maxValues)
	}
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if errors.Is(err, io.EOF) {
		return nil, errors.New("not JSON: empty")
	}
	if err != nil {
		return nil, &Error{"not JSON: " + err.Error(), "not JSON", err}
	}
	return doc, checkLimits(doc, 0)
}

// mostValues quickly returns an upper bound for the number of values in a JSON text. It also counts the commas and
// brackets inside strings.
func mostValues(text []byte) int {
	return 1 + bytes.Count(text, []byte(",")) + bytes.Count(text, []byte("[")) + bytes.Count(text, []byte("{"))
}

// HasMoreValues reports whether a JSON text has more than limit values. It does not parse them, which
// can take fifty times the memory of their text.
func HasMoreValues(text []byte, limit int) bool {
	if len(text) < limit || mostValues(text) <= limit {
		return false
	}
	values, inString, justOpened := 1, false, false
	for i := 0; i < len(text) && values <= limit; i++ {
		switch c := text[i]; {
		case inString && c == '\\':
			i++
		case inString:
			inString = c != '"'
		case c > ' ':
			// A value follows each comma, and each opening bracket of a container that is not empty.
			if c == ',' || justOpened && c != ']' && c != '}' {
				values++
			}
			inString = c == '"'
			justOpened = c == '[' || c == '{'
		}
	}
	return values > limit
}

func countValues(doc any) int {
	values := 1
	switch doc := doc.(type) {
	case map[string]any:
		for _, child := range doc {
			values += countValues(child)
		}
	case []any:
		for _, child := range doc {
			values += countValues(child)
		}
	}
	return values
}

func checkLimits(doc any, depth int) error {
	if depth > maxDepth {
		return fmt.Errorf("JSON nested deeper than %d levels", maxDepth)
	}
	switch doc := doc.(type) {
	case map[string]any:
		for _, child := range doc {
			if err := checkLimits(child, depth+1); err != nil {
				return err
			}
		}
	case []any:
		for _, child := range doc {
			if err := checkLimits(child, depth+1); err != nil {
				return err
			}
		}
	case json.Number:
		if len(doc) > maxNumberLength || len(exponentOf(doc)) > maxExponentDigits {
			const problem = "is too long or has too large an exponent"
			return &Error{Text: fmt.Sprintf("JSON number %.20s %s", doc, problem), WithoutValue: "a JSON number " + problem}
		}
	}
	return nil
}

// exponentOf returns the significant digits of a number's exponent.
func exponentOf(n json.Number) string {
	if i := strings.IndexAny(n.String(), "eE"); i >= 0 {
		return strings.TrimLeft(n.String()[i+1:], "+-0")
	}
	return ""
}

// Describe returns the first few violations of a validation error, in one line. It leaves out
// the library's summary, which would show the schema's path to clients.
func Describe(err error) error {
	root, ok := errors.AsType[*jsonschema.ValidationError](err)
	if !ok {
		return err
	}
	var found, keywords []string
	for _, e := range appendViolations(nil, root, maxViolations) {
		found = append(found, strings.TrimPrefix(e.Error(), "at '': "))
		keywords = append(keywords, violatedKeyword(e))
	}
	return &Error{Text: strings.Join(found, "; "), WithoutValue: "violates " + strings.Join(keywords, ", ")}
}

// violatedKeyword describes a violation by its location in the schema. The location in the document would reveal
// property names, which can be data too.
func violatedKeyword(e *jsonschema.ValidationError) string {
	_, location, _ := strings.Cut(e.SchemaURL, "#")
	text := strings.Join(append([]string{"#" + location}, e.ErrorKind.KeywordPath()...), "/")
	if required, ok := e.ErrorKind.(*kind.Required); ok {
		text += fmt.Sprintf(" %q", required.Missing)
	}
	return text
}
