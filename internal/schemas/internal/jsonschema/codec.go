// Package jsonschema validates records against a JSON Schema of a registry, and compares such schemas.
package jsonschema

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
	"github.com/iggykafka/gateway/internal/schemas/jsondoc"
)

// MaxCompiledBytes limits the memory that a schema with its references takes to compile. All of FHIR R4 takes
// less than a third of it.
const MaxCompiledBytes = 128 << 20

// jsonSchema is the codec of a JSON Schema. Decoding does not validate, so a record can be read
// even if it does not match its schema, or if the schema is invalid.
type jsonSchema struct {
	text       string
	references []syntax.Reference
	compiled   func() (*jsondoc.Schema, error)
	title      string
}

// NewCodec returns the codec of a schema, which it compiles when that is first needed.
func NewCodec(text string, references []syntax.Reference) codec.Codec {
	s := &jsonSchema{text: text, references: references}
	if root, err := syntax.ParseJSON([]byte(text)); err == nil {
		s.title = root.Get("title").Text()
	}
	s.compiled = sync.OnceValues(func() (*jsondoc.Schema, error) {
		useDraft7 := func(c *jsonschema.Compiler) { c.DefaultDraft(jsonschema.Draft7) } // as Confluent's registry does
		schema, err := jsondoc.Compile(rootURL, jsondoc.NewDocuments(s, MaxCompiledBytes), useDraft7)
		if err != nil {
			return nil, fmt.Errorf("%w: %.600s", jsondoc.ErrInvalidSchema, oneLine(err))
		}
		return schema, nil
	})
	return s
}

func (*jsonSchema) Decode(payload []byte) (d codec.Decoded, err error) {
	d.JSON, err = syntax.CompactJSON(payload)
	return d, err
}

func (s *jsonSchema) Size() int {
	size := len(s.text) + len(s.title)
	for _, ref := range s.references {
		size += len(ref.Name) + len(ref.Text)
	}
	return size
}

// Compile implements codec.Lazy.
func (s *jsonSchema) Compile() int {
	schema, err := s.compiled()
	if err != nil {
		return 0
	}
	return schema.Size
}

func (s *jsonSchema) Cost(payload []byte) int {
	schema, err := s.compiled()
	if err != nil {
		return 0
	}
	return schema.Cost(payload)
}

func (s *jsonSchema) Validate(ctx context.Context, payload []byte) error {
	schema, err := s.compiled()
	if err != nil {
		return err
	}
	value, err := jsondoc.Parse(payload)
	if err != nil {
		return err
	}
	if err := schema.ValidateExceptFormats(ctx, value); err != nil {
		return jsondoc.Describe(err)
	}
	return nil
}

func (s *jsonSchema) Names([]byte) []string { return []string{s.title} }

func (s *jsonSchema) Encoder(string) (codec.EncodeFunc, error) {
	schema, err := s.compiled()
	if err != nil {
		return nil, err
	}
	return func(dst, text []byte) ([]byte, error) {
		text, err := syntax.CompactJSON(text)
		if err != nil {
			return nil, err
		}
		value, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
		if err == nil {
			err = schema.ValidateExceptFormats(context.Background(), value)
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

// rootURL is the URL under which the compiler loads the schema itself, as opposed to its references.
const rootURL = "registry:///(schema)"

var errNoSuchReference = errors.New("the schema has no such reference, and none is downloaded; register that document, and list it as a reference")

// Load implements jsonschema.URLLoader. Nothing is loaded from files or from the network.
func (s *jsonSchema) Load(url string) (any, error) {
	text, ok := s.document(url)
	if !ok {
		return nil, errNoSuchReference
	}
	doc, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	repairer{isMetaschema: func(url string) bool {
		metaschema, ok := s.document(url)
		return ok && metaschema != text // a schema that is its own metaschema names no draft
	}}.repairDocument(doc)
	return doc, nil
}

// document returns the text of the schema or reference at a URL. A reference has the name that is written in its $ref,
// such as "money.json", but the compiler asks for that name resolved against some $id, such as
// "https://example.com/v1/money.json". So the match is the reference with the longest name that the URL ends with.
func (s *jsonSchema) document(url string) (text string, found bool) {
	longest := 0
	if url == rootURL {
		text, longest = s.text, len(url)
	}
	for _, ref := range s.references {
		name, _, _ := strings.Cut(ref.Name, "#")
		if (url == name || strings.HasSuffix(url, path.Clean("/"+name))) && len(name) > longest {
			text, longest = ref.Text, len(name)
		}
	}
	return text, longest > 0
}
