// Package jsondoc prepares untrusted JSON for a JSON Schema validator, and describes the result.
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
)

// Limits on a JSON document. The validator's memory grows with the product of depth and
// values, and it compares numbers exactly, so 1e999999 would take a megabyte of digits.
const (
	maxDepth          = 64
	maxValues         = 100_000
	maxNumberLength   = 400
	maxExponentDigits = 3
)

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
		return nil, fmt.Errorf("not JSON: %w", err)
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
			return fmt.Errorf("JSON number %.20s is too long or has too large an exponent", doc)
		}
	}
	return nil
}

// Describe returns the first few violations of a validation error, in one line. It leaves out
// the library's summary, which would show the schema's path to clients.
func Describe(err error) string {
	root, ok := errors.AsType[*jsonschema.ValidationError](err)
	if !ok {
		return err.Error()
	}
	const most = 3
	var found []string
	var visit func(*jsonschema.ValidationError)
	visit = func(e *jsonschema.ValidationError) {
		if len(e.Causes) == 0 && len(found) < most {
			found = append(found, strings.TrimPrefix(e.Error(), "at '': "))
		}
		for _, cause := range e.Causes {
			visit(cause)
		}
	}
	visit(root)
	return strings.Join(found, "; ")
}
