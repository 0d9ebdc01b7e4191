package schemas

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
)

// ErrUnavailable marks an error of Registry.Validator that is no verdict on the record, which may be valid.
var ErrUnavailable = errors.New("the schema could not be looked up")

// A Validator checks one value whose schema has been found.
type Validator struct {
	codec   codec.Codec
	format  sr.SchemaType
	id      schemaID
	payload []byte
}

// Cost estimates the memory that Check takes, in bytes.
func (v Validator) Cost() int { return v.codec.Cost(v.payload) }

// Check returns why the value is invalid, or an error that matches that of ctx.
func (v Validator) Check(ctx context.Context) error {
	if err := v.codec.Validate(ctx, v.payload); err != nil {
		return fmt.Errorf("%s, %v: %w", formatNames[v.format], v.id, err)
	}
	return nil
}

// Origin says who has produced a value, and where to.
type Origin struct {
	Topic string
	// Producer identifies a connection. Its failed lookups never affect another one.
	Producer Producer
}

// Producer is the address of a client's connection.
type Producer struct {
	Host string
	Port int
}

// Validator finds the schema of a value, and fails unless that is a version of a subject that one
// of the strategies names. header is as for Decode. The result checks the data without waiting
// for the registry.
func (r *Registry) Validator(ctx context.Context, from Origin, strategies []Strategy, data, header []byte) (Validator, error) {
	id, payload, err := unframe(data, header)
	switch {
	case err != nil:
		return Validator{}, err
	case id == schemaID{}:
		return Validator{}, errors.New("it has no schema ID; write it with a schema registry's serializer")
	case len(data) > codec.MaxInput:
		return Validator{}, errInputTooLarge
	}
	// Strategies other than TopicName derive the subject from the record's type name, which only its schema can tell.
	var names, subjects []string
	if slices.ContainsFunc(strategies, func(s Strategy) bool { return s != TopicName }) {
		schema, err := r.cache.get(ctx, from, id)
		if err != nil {
			return Validator{}, lookupError(id, err)
		}
		names = slices.DeleteFunc(schema.Names(schema.withIndexes(payload, header)), func(name string) bool {
			return strings.Trim(name, ".") == "" || strings.Contains(name, subjectSeparator)
		})
	}
	for _, strategy := range strategies {
		subjects = append(subjects, strategy.subjects(from.Topic, names)...)
	}
	if len(subjects) == 0 {
		return Validator{}, fmt.Errorf("%v has no record name or title, from which its subject is derived", id)
	}
	// Find out whether one of these subjects has the schema as a version. r.members caches the registry's answers.
	member := schemaID{number: id.number, guid: id.guid, subjects: strings.Join(subjects, subjectSeparator)}
	membership, err := r.members.get(ctx, from, member)
	if errors.Is(err, errNotInSubject) || errors.Is(err, errNoSuchSchema) {
		return Validator{}, fmt.Errorf("%v is not a version of subject %s", id, strings.Join(subjects, " or "))
	}
	if err != nil {
		return Validator{}, lookupError(id, err)
	}
	// Get the schema itself, from the registry's context in which that answer has found it.
	schema, err := r.listedSchema(ctx, from, member, membership.listing)
	if err != nil {
		return Validator{}, lookupError(id, err)
	}
	schema.prepare() // a JSON Schema is compiled only before its first validation
	// If the header has Protobuf's message indexes, withIndexes puts them before the payload, where the codec expects them.
	return Validator{schema.Codec, schema.format, id, schema.withIndexes(payload, header)}, nil
}

// lookupError marks an error with ErrUnavailable, unless it is a refusal, which a retry would repeat.
func lookupError(id schemaID, err error) error {
	if errors.As(err, new(refusal)) {
		return fmt.Errorf("%v: %w", id, err)
	}
	return fmt.Errorf("%w: %v: %w", ErrUnavailable, id, err)
}
