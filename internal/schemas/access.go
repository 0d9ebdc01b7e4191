package schemas

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// The gateway fetches schemas with its own credentials, and anyone who may produce can put any schema ID into a record.
// By having such a record decoded, a user could see a schema that the registry would not show them. This file prevents
// that.

// StorageTopic is the topic in which registries keep their schemas. Whoever may read it may see all of them.
const StorageTopic = "_schemas"

// ErrOtherTopic is the error for a schema that belongs to other topics. An unknown ID gets it too.
var ErrOtherTopic = errors.New("it is not a schema of your topics, and others need READ on " + StorageTopic)

// TopicOf returns the topic of a subject that is named TOPIC-key or TOPIC-value.
func TopicOf(subject string) (topic string, ok bool) {
	if topic, ok = strings.CutSuffix(subject, "-value"); !ok {
		topic, ok = strings.CutSuffix(subject, "-key")
	}
	return topic, ok && topic != ""
}

// CheckTopic returns nil if a key or value names no schema, or a version of a subject of its own topic.
// header is as for Decode.
func (r *Registry) CheckTopic(ctx context.Context, from Origin, data, header []byte) error {
	id, _, err := unframe(data, header)
	if err != nil || id == (schemaID{}) {
		return nil
	}
	return r.checkTopic(ctx, from, from.Topic, id)
}

// checkTopic returns ErrOtherTopic unless the schema is a version of the topic's key or value subject.
func (r *Registry) checkTopic(ctx context.Context, from Origin, topic string, id schemaID) error {
	id.subjects = topic + "-key" + subjectSeparator + topic + "-value"
	member, err := r.members.get(ctx, from, id)
	// A match in another schema context does not count. The record is decoded in the registry's own context, where the
	// same ID names another schema.
	inOtherContext := err == nil && member.listing.context != ""
	if inOtherContext || errors.Is(err, errNotInSubject) || errors.Is(err, errNoSuchSchema) {
		return ErrOtherTopic
	}
	return err
}

// A RestrictedDecoder decodes one topic's records for a user who may not read [StorageTopic]. It uses
// only the schemas of that topic and of others that the user may use, and the schemas that those refer
// to. It remembers its decisions, so it should serve one request. It is not safe for concurrent use.
type RestrictedDecoder struct {
	registry  *Registry
	topic     string
	mayUse    func(topic string) bool
	decisions map[schemaID]error
}

// RestrictedDecoder returns a decoder for the records of a topic, which the user may read.
func (r *Registry) RestrictedDecoder(topic string, mayUse func(topic string) bool) *RestrictedDecoder {
	return &RestrictedDecoder{registry: r, topic: topic, mayUse: mayUse, decisions: map[schemaID]error{}}
}

// Decode is [Registry.Decode], but fails with [ErrOtherTopic] for a schema that the user may not see.
func (d *RestrictedDecoder) Decode(ctx context.Context, data, header []byte) (*Decoded, error) {
	id, _, err := unframe(data, header)
	if err != nil || id == (schemaID{}) {
		return nil, err
	}
	err, decided := d.decisions[id]
	if !decided {
		err = d.authorize(ctx, id)
		d.decisions[id] = err
	}
	if err != nil {
		return nil, fmt.Errorf("%v: %w", id, err)
	}
	return d.registry.Decode(ctx, data, header)
}

// authorize returns nil if the user may see a schema. Usually it is a schema of the record's own topic, which is
// cached. Otherwise authorize searches the subjects that use it. It cannot do that for a GUID, because registries do
// not list the subjects of one.
func (d *RestrictedDecoder) authorize(ctx context.Context, id schemaID) error {
	if err := d.registry.checkTopic(ctx, Origin{}, d.topic, id); !errors.Is(err, ErrOtherTopic) || id.guid != "" {
		return err
	}
	used, err := d.usedByOwnTopic(sr.WithParams(ctx, sr.ShowDeleted), id.number)
	switch {
	case used:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err == nil, hasCode(err, sr.ErrSchemaNotFound):
		return ErrOtherTopic
	}
	return errors.New("the schema registry did not say which topics use it") // its error may name their subjects
}

// usedByOwnTopic reports whether the schema with an ID belongs to a topic that the user may use, or is referred to by
// such a schema, directly or not. It searches breadth first, and gives up after syntax.MaxReferences versions.
func (d *RestrictedDecoder) usedByOwnTopic(ctx context.Context, id int) (bool, error) {
	level, err := d.registry.client.SchemaVersionsByID(ctx, id)
	if err != nil {
		return false, err
	}
	seen := map[sr.SubjectVersion]bool{}
	for len(level) > 0 {
		if slices.ContainsFunc(level, d.isOwn) {
			return true, nil
		}
		var next []sr.SubjectVersion
		for _, v := range level {
			if seen[v] || len(seen) == syntax.MaxReferences {
				continue
			}
			seen[v] = true
			referrers, err := d.registry.client.SchemaReferences(ctx, v.Subject, v.Version)
			if err != nil {
				return false, err
			}
			for _, referrer := range referrers {
				next = append(next, sr.SubjectVersion{Subject: referrer.Subject, Version: referrer.Version})
			}
		}
		level = next
	}
	return false, nil
}

func (d *RestrictedDecoder) isOwn(v sr.SubjectVersion) bool {
	_, subject := splitContext(v.Subject)
	topic, ok := TopicOf(subject)
	return ok && d.mayUse(topic)
}
