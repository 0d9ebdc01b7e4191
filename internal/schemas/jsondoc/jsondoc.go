// Package jsondoc validates untrusted JSON against a JSON Schema, and describes the result.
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

// Error describes an invalid document twice: for its author, and without quoting it.
type Error struct {
	Text, WithoutValue string
	cause              error
}

func (e *Error) Error() string { return e.Text }
func (e *Error) Unwrap() error { return e.cause }

// Parse returns the JSON document in text, if it is within the limits.
func Parse(text []byte) (any, error) {
	if !utf8.Valid(text) {
		return nil, errors.New("not JSON: invalid UTF-8")
	}
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if errors.Is(err, io.EOF) {
		return nil, errors.New("not JSON: empty")
	}
	if err != nil {
		return nil, &Error{"not JSON: " + err.Error(), "not JSON", err}
	}
	values := 0
	return doc, checkLimits(doc, 0, &values)
}

func checkLimits(doc any, depth int, values *int) error {
	if *values++; *values > maxValues {
		return fmt.Errorf("more than %d JSON values", maxValues)
	}
	if depth > maxDepth {
		return fmt.Errorf("JSON nested deeper than %d levels", maxDepth)
	}
	switch doc := doc.(type) {
	case map[string]any:
		for _, child := range doc {
			if err := checkLimits(child, depth+1, values); err != nil {
				return err
			}
		}
	case []any:
		for _, child := range doc {
			if err := checkLimits(child, depth+1, values); err != nil {
				return err
			}
		}
	case json.Number:
		exponent := ""
		if i := strings.IndexAny(doc.String(), "eE"); i >= 0 {
			exponent = strings.TrimLeft(doc.String()[i+1:], "+-0")
		}
		if len(doc) > maxNumberLength || len(exponent) > maxExponentDigits {
			const problem = "is too long or has too large an exponent"
			return &Error{Text: fmt.Sprintf("JSON number %.20s %s", doc, problem), WithoutValue: "a JSON number " + problem}
		}
	}
	return nil
}

// Describe returns the first few violations of a validation error, in one line. It leaves out
// the library's summary, which would show the schema's path to clients.
func Describe(err error) error {
	root, ok := errors.AsType[*jsonschema.ValidationError](err)
	if !ok {
		return err
	}
	const most = 3
	var found, keywords []string
	var visit func(*jsonschema.ValidationError)
	visit = func(e *jsonschema.ValidationError) {
		if len(e.Causes) == 0 && len(found) < most {
			found = append(found, strings.TrimPrefix(e.Error(), "at '': "))
			keywords = append(keywords, violatedKeyword(e))
		}
		for _, cause := range e.Causes {
			visit(cause)
		}
	}
	visit(root)
	return &Error{Text: strings.Join(found, "; "), WithoutValue: "violates " + strings.Join(keywords, ", ")}
}

// violatedKeyword gives the location in the schema, because property names can be data too.
func violatedKeyword(e *jsonschema.ValidationError) string {
	_, location, _ := strings.Cut(e.SchemaURL, "#")
	text := strings.Join(append([]string{"#" + location}, e.ErrorKind.KeywordPath()...), "/")
	if required, ok := e.ErrorKind.(*kind.Required); ok {
		text += fmt.Sprintf(" %q", required.Missing)
	}
	return text
}
