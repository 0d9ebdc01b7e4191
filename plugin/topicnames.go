package plugin

import (
	"context"
	"errors"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
)

// TopicNames returns the names of the topics that a request of any API lists. Current clients send a
// topic ID in place of the name, so middleware must not rely on a request's Topic fields. topics is
// usually the backend.Backend that the middleware's constructor takes.
//
// There is one name for each entry, in order. For Produce, Fetch, ListOffsets and OffsetCommit, names[i]
// thus belongs to req.Topics[i]. It is empty for an ID that no topic has. After an error, the topics
// are unknown, so a guard must not pass the request on.
//
// A request can concern topics that it does not list: Metadata for all topics, a subscription in JoinGroup
// or by a pattern, and Fetch or ShareFetch in a session, which list only what has changed.
func TopicNames(ctx context.Context, topics backend.Topics, req kmsg.Request) ([]string, error) {
	listed := appendTopics(nil, reflect.ValueOf(req))
	names := make([]string, len(listed))
	for i, entry := range listed {
		names[i] = entry.name
		if entry.id == [16]byte{} {
			continue
		}
		topic, err := topics.TopicByID(ctx, entry.id)
		switch {
		case err == nil:
			names[i] = topic.Name
		case !errors.Is(err, backend.ErrUnknownTopic):
			return nil, err
		}
	}
	return names, nil
}

// topicEntry is how a request identifies a topic.
type topicEntry struct {
	name string
	id   [16]byte
}

// appendTopics appends the topics in a part of a request. It relies on kmsg naming the fields
// alike in all APIs.
func appendTopics(found []topicEntry, part reflect.Value) []topicEntry {
	part = reflect.Indirect(part)
	if part.Kind() != reflect.Struct {
		return found
	}
	if entry, ok := asTopic(part); ok {
		return append(found, entry)
	}
	for field, list := range part.Fields() {
		if !field.IsExported() || list.Kind() != reflect.Slice || field.Name == "ForgottenTopics" || field.Name == "ForgottenTopicsData" {
			continue
		}
		if names, ok := list.Interface().([]string); ok && strings.HasSuffix(field.Name, "TopicNames") {
			for _, name := range names {
				found = append(found, topicEntry{name: name})
			}
		} else if field.Type.Elem().Kind() == reflect.Struct {
			for i := range list.Len() {
				found = appendTopics(found, list.Index(i))
			}
		}
	}
	return found
}

// asTopic returns the topic that a struct stands for, if it is a topic's entry or its config resource.
func asTopic(part reflect.Value) (_ topicEntry, ok bool) {
	name, hasName := fieldOf[string](part, "Topic")
	id, hasID := fieldOf[[16]byte](part, "TopicID")
	if kind, _ := fieldOf[kmsg.ConfigResourceType](part, "ResourceType"); kind == kmsg.ConfigResourceTypeTopic {
		name, hasName = fieldOf[string](part, "ResourceName")
	}
	return topicEntry{name, id}, hasName || hasID
}

// fieldOf returns a struct's field of type T or *T, if it has one that is not nil.
func fieldOf[T any](part reflect.Value, name string) (value T, ok bool) {
	if field := reflect.Indirect(part.FieldByName(name)); field.IsValid() {
		return reflect.TypeAssert[T](field)
	}
	return value, false
}
