// Package codec has the interface through which each format converts records, and the limits on a record.
package codec

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"
)

// Limits on one key or value.
const (
	MaxInput  = 4 << 20
	MaxOutput = 8 << 20
	MaxDepth  = 100
)

// The errors that all formats share.
var (
	ErrTooLarge = fmt.Errorf("the decoded record exceeds %d MiB", MaxOutput>>20)
	ErrTooDeep  = fmt.Errorf("the record is nested deeper than %d levels", MaxDepth)
	ErrNotUTF8  = errors.New("the text is not UTF-8")
)

// NotUTF8 is ErrNotUTF8 for a field.
func NotUTF8(field string) error { return fmt.Errorf("%s has bytes that are not UTF-8", field) }

// Wire reads and writes the prefix with the schema ID that Confluent's serializers put before a payload. It has no
// state.
var Wire sr.ConfluentHeader

// A Codec converts the payloads of one schema. It is safe for concurrent use.
type Codec interface {
	// Decode returns the payload as compact JSON.
	Decode(payload []byte) (Decoded, error)
	// Validate fails unless every consumer can read the payload with the schema.
	// It returns the error of ctx if that ends while it waits for other validations.
	Validate(ctx context.Context, payload []byte) error
	// Cost estimates the memory that Validate takes, in bytes.
	Cost(payload []byte) int
	// Size estimates the memory that the codec keeps, in bytes.
	Size() int
	// Names returns what a serializer may have taken as the payload's record name.
	Names(payload []byte) []string
	// Encoder returns a function that appends the payload for a JSON text. name selects one of
	// the schema's types, and may be empty.
	Encoder(name string) (EncodeFunc, error)
}

// Lazy is a Codec that can decode at once, but has to compile its schema before it can validate or encode.
type Lazy interface {
	// Compile does that work once, and returns the memory that it adds to Size, in bytes. If it fails, Validate reports
	// the error.
	Compile() int
}

// EncodeFunc appends the payload for a JSON text.
type EncodeFunc func(dst, text []byte) ([]byte, error)

// Decoded is a payload as JSON.
type Decoded struct {
	JSON []byte // valid UTF-8, on one line
	// Name is the full name of the Avro type or Protobuf message, if there is one.
	Name string
	// Incomplete describes a field that was left out of JSON or altered. It is nil if there is none.
	Incomplete error
	// Times locates the numbers in JSON that have a logical type for time, in order. Their count is limited.
	Times []Time
}
