// Package schemas converts between JSON and the Avro, Protobuf and JSON Schema records of Confluent's serializers, with
// the schemas of a Confluent-compatible registry. It also validates such records, and manages a registry's subjects.
// For the gateway's own registry, [Parse] identifies and compares schemas. Each format has a package in internal.
//
// # Terms
//
//   - A [Registry] is a client of any such registry. The gateway's own server is in package registry.
//   - A schema context is a namespace of subjects and IDs, written before a subject, as in ":.sales:orders-value".
//   - A reading is the set of references that one library chooses, if a schema reaches several versions of one type.
//     See [Readings].
//   - A listing is a registry's statement that a schema is a version of a subject.
//   - A refusal is a failure that a retry would repeat. An outage is a failure of the registry as a whole.
//
// # Wire format
//
// A key or value starts with a zero byte and a 32-bit schema ID. Alternatively, the record header __key_schema_id or
// __value_schema_id holds that prefix, or the byte 1 and the schema's GUID. For Protobuf, the ID is followed by the
// indexes that select a message of the schema. A Protobuf map that Python has registered in Karapace is converted to an
// array.
//
// # Bounds
//
// Records are untrusted, and a few bytes can describe billions of values. Decoding therefore stops at limits on input,
// output and nesting, which bound both its time and its memory. Schemas are limited in size and number.
package schemas

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
)

var errInputTooLarge = fmt.Errorf("the record is larger than %d MiB", codec.MaxInput>>20)

// The record headers that can identify a schema in the place of a prefix.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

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
	return fmt.Sprintf("%s, %v", text, schemaID{number: s.ID, guid: s.GUID})
}

// IsAvro reports whether the type is Avro.
func (s Schema) IsAvro() bool { return s.Type == formatNames[sr.TypeAvro] }

// schemaID identifies a schema by the number or the GUID that a record has. It is the key of both caches of a Registry.
type schemaID struct {
	number int
	guid   string
	// context is a schema context other than that of the registry's URL, as in ":.sales:".
	context string
	// subjects is set only in the keys of Registry.members. Such a key asks whether the schema is a version of one of
	// these subjects, which are joined with subjectSeparator.
	subjects string
}

func (id schemaID) String() string {
	if id.guid != "" {
		return "schema " + id.guid
	}
	return fmt.Sprintf("schema %d", id.number)
}

// Decoded is a key or value as JSON.
type Decoded struct {
	JSON   []byte // valid UTF-8, on one line
	Schema Schema
	// Incomplete is nil if JSON shows the record faithfully. Otherwise it describes a field that was left out or
	// altered, or it is ErrAmbiguous.
	Incomplete error
	// Times locates the numbers in JSON that have one of Avro's logical types for time, in order. In a record with very
	// many, it has only the first ones.
	Times []Time
}

// Time is a number in decoded JSON that stands for a timestamp, a date or a time of day.
type Time = codec.Time

// Decode converts a key or value to JSON. header is the value of the record's KeyHeader or
// ValueHeader, or nil. Decode returns nil and no error if the data does not refer to a schema.
func (r *Registry) Decode(ctx context.Context, data, header []byte) (*Decoded, error) {
	id, payload, err := unframe(data, header)
	if err != nil || id == (schemaID{}) {
		return nil, err
	}
	if len(data) > codec.MaxInput {
		return nil, fmt.Errorf("%v: %w", id, errInputTooLarge)
	}
	c, err := r.cache.get(ctx, Origin{}, id)
	if err != nil {
		return nil, fmt.Errorf("%v: %w", id, err)
	}
	d, err := c.Decode(c.withIndexes(payload, header))
	schema := Schema{ID: id.number, GUID: id.guid, Type: formatNames[c.format], Name: d.Name}
	if err != nil {
		return nil, fmt.Errorf("%v: %w", schema, err)
	}
	return &Decoded{JSON: d.JSON, Schema: schema, Incomplete: d.Incomplete, Times: d.Times}, nil
}

// withIndexes returns the payload in the form that the codec expects. If a header identifies a Protobuf schema, the
// message indexes are in that header too, so they are put in front of the payload.
func (c compiled) withIndexes(payload, header []byte) []byte {
	if header == nil || c.format != sr.TypeProtobuf {
		return payload
	}
	_, _, indexes, _ := codec.Wire.DecodeIDOrGUID(header)
	return slices.Concat(indexes, payload)
}

var formatNames = map[sr.SchemaType]string{sr.TypeAvro: "Avro", sr.TypeProtobuf: "Protobuf", sr.TypeJSON: "JSON Schema"}

// unframe splits a key or value into its schema ID and its payload. It returns the zero ID for data without a schema.
// That includes data whose prefix has the ID 0: registries never assign it, and small big-endian numbers begin so.
func unframe(data, header []byte) (id schemaID, payload []byte, err error) {
	switch {
	case data == nil:
	case header == nil:
		id.number, payload, _ = codec.Wire.DecodeID(data)
	case len(header) > codec.MaxDepth*2:
		err = errors.New("the record's schema ID header is too long")
	default:
		payload = data
		if id.number, id.guid, _, err = codec.Wire.DecodeIDOrGUID(header); err != nil {
			err = errors.New("the record's schema ID header is not valid")
		}
	}
	if id.number < 0 || id.number > math.MaxInt32 { // for such an ID, Confluent's registry responds as if its URL were wrong
		err = fmt.Errorf("%v cannot exist; was the record written without a schema registry's serializer?", id)
	}
	return id, payload, err
}
