// Package schemas converts between JSON and the Avro, Protobuf and JSON Schema records of
// Confluent's serializers, with the schemas of a Confluent-compatible registry. It only reads
// from the registry.
//
// # Wire format
//
// A key or value starts with a zero byte and a 32-bit schema ID. Alternatively, the record header
// __key_schema_id or __value_schema_id holds that prefix, or the byte 1 and the schema's GUID.
// For Protobuf, the ID is followed by the indexes that select a message of the schema.
//
// # Bounds
//
// Records are untrusted, and a few bytes can describe billions of values. Decoding therefore
// stops at limits on input, output and nesting, which bound both its time and its memory.
// Schemas are limited in size and number.
package schemas

import (
	"context"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/sr"
)

// Limits on one key or value.
const (
	maxInput  = 4 << 20
	maxOutput = 8 << 20
	maxDepth  = 100
)

var (
	errTooLarge = fmt.Errorf("the decoded record exceeds %d MiB", maxOutput>>20)
	errTooDeep  = fmt.Errorf("the record is nested deeper than %d levels", maxDepth)
	errNotUTF8  = errors.New("the text is not UTF-8")
)

// The record headers that can identify a schema in the place of a prefix.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

// wire reads and writes the prefix. It has no state.
var wire sr.ConfluentHeader

// Schema identifies the schema of a key or value.
type Schema struct {
	// A record has either an ID or a GUID.
	ID   int    `json:"id,omitempty"`
	GUID string `json:"guid,omitempty"`
	// Type is Avro, Protobuf or JSON Schema.
	Type string `json:"type"`
	// Name is the full name of the Avro type or Protobuf message, if there is one.
	Name string `json:"name,omitempty"`
}

func (s Schema) String() string {
	text := s.Type
	if s.Name != "" {
		text += " " + s.Name
	}
	return fmt.Sprintf("%s, %v", text, schemaID{s.ID, s.GUID})
}

// schemaID is how a record refers to its schema.
type schemaID struct {
	number int
	guid   string
}

func (id schemaID) String() string {
	if id.guid != "" {
		return "schema " + id.guid
	}
	return fmt.Sprintf("schema %d", id.number)
}

// A codec converts the payloads of one schema. It is safe for concurrent use.
type codec interface {
	// decode returns the payload as compact JSON, and the name of its type.
	decode(payload []byte) (text []byte, name string, err error)
	// encoder returns a function that appends the payload for a JSON text. message selects a
	// Protobuf message.
	encoder(message string) (encodeFunc, error)
}

type encodeFunc func(dst, text []byte) ([]byte, error)

// Decoded is a key or value as JSON.
type Decoded struct {
	JSON   []byte // valid UTF-8, on one line
	Schema Schema
}

// Decode converts a key or value to JSON. header is the value of the record's KeyHeader or
// ValueHeader, or nil. Decode returns nil and no error if the data does not refer to a schema.
func (r *Registry) Decode(ctx context.Context, data, header []byte) (*Decoded, error) {
	id, payload, err := unframe(data, header)
	if err != nil || id == (schemaID{}) {
		return nil, err
	}
	if len(data) > maxInput {
		return nil, fmt.Errorf("%v: the record is larger than %d MiB", id, maxInput>>20)
	}
	c, err := r.cache.get(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("%v: %w", id, err)
	}
	if header != nil && c.format == sr.TypeProtobuf { // the message indexes follow the ID
		_, _, indexes, _ := wire.DecodeIDOrGUID(header)
		payload = append(indexes[:len(indexes):len(indexes)], payload...)
	}
	text, name, err := c.decode(payload)
	schema := Schema{ID: id.number, GUID: id.guid, Type: formatNames[c.format], Name: name}
	if err != nil {
		return nil, fmt.Errorf("%v: %w", schema, err)
	}
	return &Decoded{JSON: text, Schema: schema}, nil
}

var formatNames = map[sr.SchemaType]string{sr.TypeAvro: "Avro", sr.TypeProtobuf: "Protobuf", sr.TypeJSON: "JSON Schema"}

// unframe returns the zero ID for data without a schema. Registries never assign the ID 0, which
// is how small big-endian numbers begin.
func unframe(data, header []byte) (id schemaID, payload []byte, err error) {
	switch {
	case data == nil:
	case header == nil:
		id.number, payload, _ = wire.DecodeID(data)
	case len(header) > maxDepth*2:
		err = errors.New("the record's schema ID header is too long")
	default:
		payload = data
		if id.number, id.guid, _, err = wire.DecodeIDOrGUID(header); err != nil {
			err = errors.New("the record's schema ID header is not valid")
		}
	}
	return id, payload, err
}

// Latest selects the newest version of a subject.
const Latest = -1

// An Encoder converts JSON to the keys or values of one schema.
type Encoder struct {
	schema Schema
	encode encodeFunc
}

// Encoder returns the encoder for a version of a subject. message names a message of a Protobuf
// schema; the default is the first one.
func (r *Registry) Encoder(ctx context.Context, subject string, version int, message string) (*Encoder, error) {
	found, err := r.client.SchemaByVersion(ctx, subject, version)
	if err != nil {
		return nil, explain(err)
	}
	c, err := r.compile(ctx, found.Schema)
	if err != nil {
		return nil, err
	}
	if message != "" && c.format != sr.TypeProtobuf {
		return nil, fmt.Errorf("only Protobuf schemas have messages, but this one is %s", formatNames[c.format])
	}
	encode, err := c.encoder(message)
	if err != nil {
		return nil, err
	}
	return &Encoder{Schema{ID: found.ID, Type: formatNames[c.format]}, encode}, nil
}

// Encode returns the key or value, with its prefix. It fails unless the text matches the schema.
func (e *Encoder) Encode(text []byte) ([]byte, error) {
	if !utf8.Valid(text) {
		return nil, errNotUTF8
	}
	data, err := wire.AppendEncode(nil, e.schema.ID, nil)
	if err == nil {
		data, err = e.encode(data, text)
	}
	if err != nil {
		return nil, fmt.Errorf("%v: %w", e.schema, err)
	}
	return data, nil
}
