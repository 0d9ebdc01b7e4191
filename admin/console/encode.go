package console

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/internal/schemas"
)

// topicSchemas encodes the keys and values that are typed for a topic. The zero value leaves them as they are.
type topicSchemas struct{ Key, Value subjectSchema }

// subjectSchema is the latest version of a subject.
type subjectSchema struct {
	Subject string
	encoder *schemas.Encoder
	// Missing is set if the registry says that there is no such subject. Unknown is set if the lookup has failed for
	// another reason, so that the subject may or may not exist.
	Missing bool
	Unknown error
}

// schemasOf looks up the subjects TOPIC-key and TOPIC-value. Only a submitted form waits long for them.
func (ra recordActions) schemasOf(ctx context.Context, topic string, submitted bool) (s topicSchemas) {
	wait := schemaWait
	if submitted {
		wait = registryTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	s.Value = ra.latestSchema(ctx, topic+valueSuffix)
	s.Key = ra.latestSchema(ctx, topic+keySuffix)
	return s
}

func (ra recordActions) latestSchema(ctx context.Context, subject string) subjectSchema {
	encoder, err := ra.registry.Encoder(ctx, subject, schemas.Latest, "")
	if err == nil {
		return subjectSchema{Subject: subject, encoder: encoder}
	}
	if missing, _ := ra.registry.LacksSubject(ctx, subject); missing {
		return subjectSchema{Subject: subject, Missing: true}
	}
	return subjectSchema{Subject: subject, Unknown: fmt.Errorf("the schema of %s is unknown: %s", subject, err.Error())}
}

// Encodes reports whether the subject has a schema.
func (s subjectSchema) Encodes() bool { return s.encoder != nil }

// encode converts typed JSON with the subject's schema. If the subject does not exist, it returns the text as it is.
// If the text was decoded from a stored record, source is that record's schema, and the result keeps its type.
func (s subjectSchema) encode(text []byte, source schemas.Schema) ([]byte, error) {
	if s.encoder == nil {
		return text, s.Unknown
	}
	data, err := s.encoder.EncodeAs(text, source)
	if err != nil {
		return nil, fmt.Errorf("it does not match the subject %s: %w", s.Subject, err)
	}
	return data, nil
}
