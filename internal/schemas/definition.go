package schemas

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"

	"github.com/iggykafka/gateway/internal/schemas/internal/avro"
	"github.com/iggykafka/gateway/internal/schemas/internal/compat"
	"github.com/iggykafka/gateway/internal/schemas/internal/jsonschema"
	"github.com/iggykafka/gateway/internal/schemas/internal/protobuf"
	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// The limits on a schema together with the schemas that it refers to. A registry that keeps to them
// has only schemas that this package can use.
const (
	MaxBytes      = maxSchemaBytes
	MaxReferences = syntax.MaxReferences
)

// Definition is a parsed schema, as a registry needs it. It is immutable.
type Definition struct {
	Type sr.SchemaType
	syntax.Parsed
	// InvalidNames are those that Avro's libraries refuse, unless they are told not to check names.
	InvalidNames []avro.InvalidName

	avro     *avro.Definition
	protobuf *protobuf.Definition
	json     *jsonschema.Definition
	// nearest is set for an Avro schema with two readings (see Readings). avro then has Java's reading, and nearest has
	// the one with the most direct references, provided that this is valid.
	nearest *avro.Definition
}

// Parse parses the schema. If Java's reading and the nearest one differ in their encoding, it parses both, so that
// [Definition.Reads] can check both.
func (r Readings) Parse() (*Definition, error) {
	references, other := r.References()
	d, err := Parse(r.root.Type, r.root.Schema, references)
	if err != nil || other == nil {
		return d, err
	}
	if nearest, err := Parse(r.root.Type, r.root.Schema, other); err == nil {
		d.nearest = nearest.avro
	}
	return d, nil
}

// Parse parses a schema. references has all that it needs, as a [Resolver] returns it.
// Nothing is loaded from files or from the network.
func Parse(format sr.SchemaType, text string, references []Reference) (d *Definition, err error) {
	if strings.TrimSpace(text) == "" {
		return nil, errors.New("the schema is empty")
	}
	defer recoverParser(&err)
	switch format {
	case sr.TypeAvro:
		parsed, err := avro.Define(text, references)
		if err != nil {
			return nil, err
		}
		return &Definition{Type: format, Parsed: parsed.Parsed, InvalidNames: parsed.InvalidNames, avro: parsed}, nil
	case sr.TypeProtobuf:
		parsed, err := protobuf.Define(text, references)
		if err != nil {
			return nil, err
		}
		return &Definition{Type: format, Parsed: parsed.Parsed, protobuf: parsed}, nil
	}
	parsed, err := jsonschema.Define(text, references)
	if err != nil {
		return nil, err
	}
	return &Definition{Type: sr.TypeJSON, Parsed: parsed.Parsed, json: parsed}, nil
}

// Serialized returns a Protobuf schema as a descriptor in base64, and any other as its text.
func (d *Definition) Serialized() string {
	if d.protobuf == nil {
		return d.Text
	}
	return base64.StdEncoding.EncodeToString(d.protobuf.Descriptor)
}

// SerializeInvalid is [Definition.Serialized] for a Protobuf schema that Parse refuses. The client
// that asks for it may be more lenient.
func SerializeInvalid(text string, references []Reference) (_ string, err error) {
	defer recoverParser(&err)
	file, err := protobuf.Describe(text, references)
	if err != nil {
		return "", err
	}
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(file.Descriptor)
	return base64.StdEncoding.EncodeToString(data), err
}

// recoverParser turns a panic into an error, because the libraries are not meant for hostile input.
func recoverParser(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("the schema cannot be parsed: %v", cause)
	}
}

// Reads returns nil if a consumer with this schema can read all data of a producer with the schema
// writer. Otherwise it names the field and the reason. What cannot be decided is incompatible.
func (d *Definition) Reads(writer *Definition) error {
	var found *compat.Conflict
	work := new(compat.Budget)
	switch {
	case d.Type != writer.Type:
		found = compat.Conflictf("the reader is %s and the writer is %s", formatNames[d.Type], formatNames[writer.Type])
	case d.Type == sr.TypeAvro:
		found = d.readsAvro(writer, work)
	case d.Type == sr.TypeProtobuf:
		found = d.protobuf.Reads(writer.protobuf, work)
	default:
		found = d.json.Reads(writer.json, work)
	}
	if work.Exhausted {
		return compat.ErrTooComplex
	}
	if found != nil {
		return found
	}
	return nil
}

// readsAvro compares the two schemas in Java's reading, and then both in the nearest reading. It never compares Java's
// reading of one with the nearest of the other: even the two readings of one schema need not be compatible.
func (d *Definition) readsAvro(writer *Definition, work *compat.Budget) *compat.Conflict {
	found := d.avro.Reads(writer.avro, work)
	if d.nearest == nil && writer.nearest == nil {
		return found
	}
	if found != nil {
		return compat.Conflictf("%v, with the versions of referenced types that Java uses", found)
	}
	if found := cmp.Or(d.nearest, d.avro).Reads(cmp.Or(writer.nearest, writer.avro), work); found != nil {
		return compat.Conflictf("%v, with the versions of the most direct references", found)
	}
	return nil
}
