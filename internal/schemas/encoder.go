package schemas

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
	"github.com/iggykafka/gateway/internal/schemas/internal/protobuf"
)

// Latest selects the newest version of a subject.
const Latest = -1

// ErrOtherType is the error of EncodeAs if the schema cannot keep the type.
var ErrOtherType = errors.New("the type would change")

// An Encoder converts JSON to the keys or values of one schema. It is not safe for concurrent use.
type Encoder struct {
	schema  Schema
	guid    string // empty if the registry has no GUIDs
	codec   codec.Codec
	message string
	// byName caches the encoder for each type of the schema. The name "" has the default one.
	byName   map[string]codec.EncodeFunc
	readings Readings
}

// Encoder returns the encoder for a version of a subject. message names a message of a Protobuf
// schema; the default is the first one.
func (r *Registry) Encoder(ctx context.Context, subject string, version int, message string) (*Encoder, error) {
	found, err := r.client.SchemaByVersion(ctx, subject, version)
	if err != nil {
		return nil, explain(err)
	}
	schemaContext, _ := splitContext(found.Subject)
	c, readings, err := r.compile(ctx, found.Schema, schemaContext)
	if err != nil {
		return nil, err
	}
	if message != "" && c.format != sr.TypeProtobuf {
		return nil, fmt.Errorf("only Protobuf schemas have messages, but this one is %s", formatNames[c.format])
	}
	encode, err := c.Encoder(message)
	if err != nil {
		return nil, err
	}
	if s, ok := c.Codec.(protobuf.Codec); ok && message != "" {
		message, _ = s.FullName(message) // the encoder has found it
	}
	return &Encoder{
		schema: Schema{ID: found.ID, Type: formatNames[c.format]}, guid: found.GUID,
		codec: c.Codec, message: message, byName: map[string]codec.EncodeFunc{"": encode}, readings: readings,
	}, nil
}

// ID returns the ID of the encoder's schema.
func (e *Encoder) ID() int { return e.schema.ID }

// Warning is [Readings.Warning] for the encoder's schema.
func (e *Encoder) Warning() string { return e.readings.Warning() }

// Replaces reports whether encoding would give a record another schema than source, which it was decoded with. It is
// false for a record that had no schema, and true if source has a GUID and the encoder's is unknown.
func (e *Encoder) Replaces(source Schema) bool {
	if source.GUID != "" {
		return !strings.EqualFold(source.GUID, e.guid)
	}
	return source.ID != 0 && source.ID != e.schema.ID
}

// Encode returns the key or value, with its prefix. It fails unless the text matches the schema.
func (e *Encoder) Encode(text []byte) ([]byte, error) { return e.EncodeAs(text, Schema{}) }

// EncodeAs is like Encode, for a text that was decoded with the schema source. It encodes the text with the same format
// and the same Avro type or Protobuf message, or fails with ErrOtherType.
func (e *Encoder) EncodeAs(text []byte, source Schema) ([]byte, error) {
	if !utf8.Valid(text) {
		return nil, codec.ErrNotUTF8
	}
	encode, err := e.choose(source)
	if err != nil {
		return nil, fmt.Errorf("%v: %w from %s: %w", e.schema, ErrOtherType, strings.TrimSpace(source.Type+" "+source.Name), err)
	}
	data, err := codec.Wire.AppendEncode(nil, e.schema.ID, nil)
	if err == nil {
		data, err = encode(data, text)
	}
	if err != nil {
		return nil, fmt.Errorf("%v: %w", e.schema, err)
	}
	return data, nil
}

// choose returns the encoder for the type that source names.
func (e *Encoder) choose(source Schema) (_ codec.EncodeFunc, err error) {
	switch {
	case source.Type != "" && source.Type != e.schema.Type:
		return nil, fmt.Errorf("the schema is %s", e.schema.Type)
	case source.Name != "" && e.message != "" && source.Name != e.message:
		return nil, fmt.Errorf("the chosen message is %s", e.message)
	case e.byName[source.Name] == nil:
		e.byName[source.Name], err = e.codec.Encoder(source.Name)
	}
	return e.byName[source.Name], err
}
