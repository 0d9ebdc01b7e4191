package schemas

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

// A Strategy derives the subject of a value's schema, as Confluent's serializers do.
type Strategy string

// The strategies, whose subjects are TOPIC-value, RECORD and TOPIC-RECORD.
const (
	TopicName       Strategy = "topic_name"
	RecordName      Strategy = "record_name"
	TopicRecordName Strategy = "topic_record_name"
)

// subjects returns the subjects for a topic and the names that a record's type may have.
func (s Strategy) subjects(topic string, names []string) (subjects []string) {
	if s == TopicName {
		return []string{topic + "-value"}
	}
	for _, name := range names {
		if s == TopicRecordName {
			name = topic + "-" + name
		}
		subjects = append(subjects, name)
	}
	return subjects
}

// subjectSeparator joins subjects in a cache key. Registries allow no control character in one.
const subjectSeparator = "\x00"

var errNotInSubject = refusal{errors.New("not a version of the subject")}

// maxLag is how long one server of a registry is assumed to lack a schema that another server knows already.
const maxLag = time.Minute

// A listing is a registry's statement that a schema is a version of a subject. Registry.members caches listings.
type listing struct {
	at time.Time
	// context is set if an alias has led to another schema context.
	context string
	// served is set once the schema itself has been loaded.
	served atomic.Bool
}

func (l *listing) noteServed() {
	if !l.served.Load() { // every record gets here, and a write would make processors contend
		l.served.Store(true)
	}
}

// mayLag reports whether a 404 for the schema suggests a server that lags, and not a deletion.
func (l *listing) mayLag() bool { return !l.served.Load() && time.Since(l.at) < maxLag }

// listedSchema returns the schema that a listing is about. member is the listing's key in r.members.
//
// The registry may respond with 404 although it has listed the schema, for two reasons. The schema may have been
// deleted permanently since, because a listing can stay in the cache longer than the compiled schema. The record must
// then be rejected for good: a retriable error would hold up the producer's valid records behind it. Or the request may
// have reached a server that has not yet learned of a new schema, and then a retry helps. listing.mayLag decides which
// is assumed.
func (r *Registry) listedSchema(ctx context.Context, from Origin, member schemaID, listed *listing) (compiled, error) {
	c, err := r.cache.get(ctx, from, schemaID{number: member.number, guid: member.guid, context: listed.context})
	switch {
	case err == nil:
		listed.noteServed()
	case errors.Is(err, errNoSuchSchema) && listed.mayLag():
		err = errors.New(err.Error()) // drop the type refusal, so that the producer retries
	case errors.Is(err, errNoSuchSchema):
		r.members.forget(member)
	}
	return c, err
}

// loadMember is the load function of r.members.
func (r *Registry) loadMember(ctx context.Context, id schemaID) (compiled, error) {
	schemaContext, err := r.checkMember(ctx, id)
	return compiled{listing: &listing{at: time.Now(), context: schemaContext}}, err
}

// checkMember fails unless the schema is a version of one of the subjects, or of the subject for
// which one is an alias. It also accepts soft-deleted versions: running producers still use them,
// and consumers can still read them. It returns the schema context to which an alias has led, or "".
func (r *Registry) checkMember(ctx context.Context, id schemaID) (string, error) {
	ctx, subjects := sr.WithParams(ctx, sr.ShowDeleted), strings.Split(id.subjects, subjectSeparator)
	if id.guid != "" {
		return "", r.checkGUID(ctx, id.guid, subjects)
	}
	if err := r.checkID(ctx, id.number, subjects); !errors.Is(err, errNotInSubject) {
		return "", err
	}
	for _, subject := range subjects {
		alias, err := r.alias(ctx, subject)
		if err != nil {
			return "", err
		}
		if alias == "" {
			continue
		}
		schemaContext, name := splitContext(alias)
		if err := r.checkID(inContext(ctx, schemaContext), id.number, []string{name}); !errors.Is(err, errNotInSubject) {
			return schemaContext, err
		}
	}
	return "", errNotInSubject
}

// checkID returns errNotInSubject unless the ID is a version of one of the subjects. It ignores the contexts in the
// subjects that the registry lists, because an ID belongs to one context.
func (r *Registry) checkID(ctx context.Context, id int, subjects []string) error {
	versions, err := r.client.SchemaVersionsByID(ctx, id)
	if err != nil && !hasCode(err, sr.ErrSchemaNotFound) { // Karapace returns an empty list instead
		return explain(err)
	}
	for _, v := range versions {
		if _, name := splitContext(v.Subject); slices.Contains(subjects, name) {
			return nil
		}
	}
	return errNotInSubject
}

// checkGUID is like checkID for a GUID. It looks the schema up under each subject. The registry itself resolves aliases
// and contexts in such a request.
func (r *Registry) checkGUID(ctx context.Context, guid string, subjects []string) error {
	schema, err := r.schema(ctx, schemaID{guid: guid})
	if err != nil {
		return err
	}
	for _, subject := range subjects {
		switch _, err := r.client.LookupSchema(ctx, subject, schema); {
		case err == nil:
			return nil
		case !hasCode(err, sr.ErrSchemaNotFound, sr.ErrSubjectNotFound, sr.ErrInvalidSchema):
			return explain(err)
		}
	}
	return errNotInSubject
}

// alias returns the subject for which a subject is an alias. It returns "" if there is none, if the subject has no
// config, or if the gateway may not read configs.
func (r *Registry) alias(ctx context.Context, subject string) (string, error) {
	config := r.client.Compatibility(ctx, subject)[0]
	status := statusOf(config.Err)
	refused := status != 0 && !isTransient(status)
	if config.Err == nil || refused {
		return config.Alias, nil
	}
	return "", explain(config.Err)
}

// splitContext splits ":.sales:orders-value" into ":.sales:" and the rest.
func splitContext(subject string) (schemaContext, name string) {
	if rest, qualified := strings.CutPrefix(subject, ":."); qualified {
		if _, name, found := strings.Cut(rest, ":"); found {
			return strings.TrimSuffix(subject, name), name
		}
	}
	return "", subject
}

// inContext makes a request for an ID refer to a schema context. "" is that of the registry's URL.
func inContext(ctx context.Context, schemaContext string) context.Context {
	return sr.WithParams(ctx, sr.Subject(schemaContext))
}
