package console

import (
	"context"
	"errors"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/internal/schemas"
)

// A topic's subjects are its name with these suffixes, as serializers name them by default.
const (
	keySuffix   = "-key"
	valueSuffix = "-value"
)

// subjectLinks finds the subjects of a topic, and the topic of a subject, as far as the user may see them.
type subjectLinks struct {
	store    Store
	registry *schemas.Registry // may be nil
	shown    func() bool       // whether the pages of schemas are on
}

// topicSubjects has the latest versions of a topic's subjects.
type topicSubjects struct {
	Found []partSchema
	// Unknown is set if the registry has failed, or has not responded in time.
	Unknown bool
}

// partSchema is the schema of keys or of values.
type partSchema struct {
	Part string
	schemas.Version
}

// ask begins to look up a topic's subjects, so that a slow registry does not add to the page's other waits.
func (l subjectLinks) ask(ctx context.Context, topic string) (wait func() topicSubjects) {
	found := make(chan topicSubjects, 1)
	go func() { found <- l.subjectsOf(ctx, topic) }()
	return func() topicSubjects { return <-found }
}

func (l subjectLinks) subjectsOf(ctx context.Context, topic string) (s topicSubjects) {
	if l.registry == nil || !l.shown() || !viewer.May(ctx, read, schemaTopic("")) {
		return s
	}
	ctx, cancel := context.WithTimeout(ctx, schemaWait)
	defer cancel()
	for _, part := range []struct{ name, suffix string }{{"Key", keySuffix}, {"Value", valueSuffix}} {
		switch latest, err := l.registry.Version(ctx, topic+part.suffix, schemas.Latest, false); {
		case err == nil:
			s.Found = append(s.Found, partSchema{part.name, latest})
		case !errors.Is(err, schemas.ErrNotFound):
			s.Unknown = true
		}
	}
	return s
}

// subjectTopic is the topic of a subject.
type subjectTopic struct {
	Name string
	// Readable is set if the user may read its records.
	Readable bool
}

// topicsOf returns the topics that exist, by subject. If the store fails, the page only lacks these links.
func (l subjectLinks) topicsOf(ctx context.Context, subjects ...string) map[string]*subjectTopic {
	ctx, cancel := context.WithTimeout(ctx, linkTimeout)
	defer cancel()
	topics := map[string]*subjectTopic{}
	for _, subject := range subjects {
		name, ok := schemas.TopicOf(subject)
		if !ok || !viewer.May(ctx, describe, viewer.Topic(name)) {
			continue
		}
		if _, err := l.store.Topic(ctx, name); err == nil {
			topics[subject] = &subjectTopic{name, viewer.May(ctx, read, viewer.Topic(name))}
		}
	}
	return topics
}
