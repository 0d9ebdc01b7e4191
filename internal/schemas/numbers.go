package schemas

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/topics/deadletter"
)

// Java's LongSerializer writes eight big-endian bytes. From 2^24 to 2^56, they look like the prefix with a schema ID
// and three bytes of payload, and some schema may decode those. This file tells the two apart by the schema's subjects.

const longSize = 8

// Part is the key or the value of a record.
type Part string

// The parts, named as in the subjects TOPIC-key and TOPIC-value.
const (
	Key   Part = "key"
	Value Part = "value"
)

// Header returns the name of the record header that can identify the part's schema.
func (p Part) Header() string {
	if p == Key {
		return KeyHeader
	}
	return ValueHeader
}

// HeaderFunc returns the value of a record's last header of a name, or nil.
type HeaderFunc func(name string) []byte

// DecodeFunc is [Registry.Decode] or [RestrictedDecoder.Decode].
type DecodeFunc func(ctx context.Context, data, header []byte) (*Decoded, error)

// A TopicDecoder decodes the records of topics, and leaves their numbers alone. It remembers the subjects of schemas,
// so it should serve one request or command. It is not safe for concurrent use.
type TopicDecoder struct {
	registry *Registry
	decode   DecodeFunc
	subjects map[int][]string // by schema ID, without their contexts
}

// TopicDecoder returns a decoder that calls decode.
func (r *Registry) TopicDecoder(decode DecodeFunc) *TopicDecoder {
	return &TopicDecoder{registry: r, decode: decode, subjects: map[int][]string{}}
}

// Decode is like [Registry.Decode]. But data of a Long's size refers to a schema only if that is in the subject
// TOPIC-PART, or if it decodes the data and is in a subject that belongs to no other topic or part. A dead letter
// may also use the subjects of the topic that it came from.
func (d *TopicDecoder) Decode(ctx context.Context, topic string, part Part, data []byte, header HeaderFunc) (*Decoded, error) {
	idHeader := header(part.Header())
	if idHeader != nil || len(data) != longSize {
		return d.decode(ctx, data, idHeader)
	}
	id, _, err := unframe(data, nil)
	if err != nil || id == (schemaID{}) {
		return nil, nil
	}
	decoded, decodeErr := d.decode(ctx, data, nil)
	if errors.Is(decodeErr, errNoSuchSchema) || errors.Is(decodeErr, ErrOtherTopic) {
		return nil, nil
	}
	if errors.As(decodeErr, new(outage)) {
		return nil, decodeErr
	}
	topics := []string{topic}
	if origin, _ := deadletter.Origin(header); origin != "" {
		topics = append(topics, origin)
	}
	subjects, err := d.subjectsOf(ctx, id.number)
	switch {
	case err != nil && decodeErr == nil:
		decoded.Incomplete = errors.Join(decoded.Incomplete, fmt.Errorf("it may be a number instead, and the subjects of %v are unknown: %w", id, err))
		return decoded, nil
	case err != nil, slices.ContainsFunc(topics, func(t string) bool { return slices.Contains(subjects, t+"-"+string(part)) }):
		return decoded, decodeErr
	case decodeErr == nil && slices.ContainsFunc(subjects, func(s string) bool { return isOpenTo(topics, s, decoded.Schema.Name) }):
		return decoded, nil
	}
	return nil, nil
}

// isOpenTo reports whether one of the topics may use a subject that is not named after one of its parts. record is the
// name of the schema's type.
func isOpenTo(topics []string, subject, record string) bool {
	if other, ok := strings.CutSuffix(subject, "-"+record); ok && record != "" {
		return slices.Contains(topics, other)
	}
	_, ofPart := TopicOf(subject)
	return !ofPart
}

func (d *TopicDecoder) subjectsOf(ctx context.Context, id int) ([]string, error) {
	if subjects, ok := d.subjects[id]; ok {
		return subjects, nil
	}
	versions, err := d.registry.client.SchemaVersionsByID(withDeleted(ctx, true), id)
	if err != nil && !hasCode(err, sr.ErrSchemaNotFound) {
		return nil, explain(err)
	}
	var subjects []string
	for _, v := range versions {
		_, name := splitContext(v.Subject)
		subjects = append(subjects, name)
	}
	d.subjects[id] = subjects
	return subjects, nil
}
