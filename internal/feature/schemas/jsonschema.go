package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strings"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// jsonSchema is the codec of a JSON Schema. Only encoding validates, so a record can be read even
// if it does not match its schema, or if the schema has a pattern that Go does not support.
type jsonSchema struct {
	text       string
	references []source
}

func (jsonSchema) decode(payload []byte) (text []byte, name string, err error) {
	text, err = compactJSON(payload)
	return text, "", err
}

func compactJSON(text []byte) ([]byte, error) {
	var out bytes.Buffer
	switch {
	case len(text) > maxOutput:
		return nil, errTooLarge
	case !utf8.Valid(text):
		return nil, errNotUTF8
	}
	if err := json.Compact(&out, text); err != nil {
		return nil, fmt.Errorf("not JSON: %w", err)
	}
	return out.Bytes(), nil
}

func (s jsonSchema) encoder(string) (encodeFunc, error) {
	compiler := jsonschema.NewCompiler()
	compiler.DefaultDraft(jsonschema.Draft7) // as in the registry
	compiler.UseLoader(s)
	schema, err := compiler.Compile(rootURL)
	if err != nil {
		return nil, fmt.Errorf("invalid JSON Schema: %.300s", oneLine(err))
	}
	return func(dst, text []byte) ([]byte, error) {
		text, err := compactJSON(text)
		if err != nil {
			return nil, err
		}
		value, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
		if err == nil {
			err = schema.Validate(value)
		}
		if err != nil {
			return nil, fmt.Errorf("%.500s", oneLine(err))
		}
		return append(dst, text...), nil
	}, nil
}

// oneLine joins the causes of a validation error, and leaves out its summary.
func oneLine(err error) string {
	summary, causes, found := strings.Cut(err.Error(), "\n- ")
	if !found {
		return summary
	}
	return strings.Join(strings.Fields(strings.ReplaceAll(causes, "\n", ";\n")), " ")
}

const rootURL = "registry:///(schema)"

// Load implements jsonschema.URLLoader. A reference is named as its $ref is written, and the URL
// is that name resolved against some $id, so the longest name that ends the URL is the match.
// Nothing is loaded from files or from the network.
func (s jsonSchema) Load(url string) (any, error) {
	text, longest := "", 0
	if url == rootURL {
		text, longest = s.text, len(url)
	}
	for _, ref := range s.references {
		name, _, _ := strings.Cut(ref.name, "#")
		if (url == name || strings.HasSuffix(url, path.Clean("/"+name))) && len(name) > longest {
			text, longest = ref.text, len(name)
		}
	}
	if longest == 0 {
		return nil, errors.New("the schema has no such reference")
	}
	return jsonschema.UnmarshalJSON(strings.NewReader(text))
}
