// Package deletetopics handles DeleteTopics (key 20), versions 1 to 6.
//
// Version 5 (KIP-599) adds error messages. Version 6 (KIP-516) adds deletion by ID: each entry
// then has a name or an ID, and the response has both. A topic that is named twice, or by both
// name and ID, gets one error and is not deleted. Deletion removes the records, configs,
// committed offsets and producer state, and the topic's default dead-letter topic. Failed jobs of
// share groups that go with a topic count as dropped.
package deletetopics

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/lists"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/core/topicname"
)

// New returns the handler for a gateway without share groups.
func New(topics backend.Topics, cfg settings.Topics) handler.Handler {
	return newHandler(topics, cfg, nil)
}

func newHandler(topics backend.Topics, cfg settings.Topics, shares coordinator.SharePartitions) handler.Handler {
	kept, _ := backend.As[backend.KeptTopics](topics)
	jobs, _ := shares.(coordinator.FailedJobs)
	return handler.For(1, 6, handler.CloseConnection, deleter{topics, kept, jobs, cfg.DeleteEnable}.delete,
		handler.RunsOn(handler.Controller),
		handler.Authorizes(checks...))
}

// deleter holds the dependencies of the handler. enabled is false if the configuration forbids
// deleting topics.
type deleter struct {
	topics  backend.Topics
	kept    backend.KeptTopics     // nil if the backend keeps no state for missing topics; see keptID
	jobs    coordinator.FailedJobs // nil if share groups are off
	enabled bool
}

// keptID recognizes a special topic name, backend.KeptPrefix followed by a topic ID, and returns
// the ID.
//
// In some backends, a topic can disappear from the storage and return later with the same ID. The
// gateway keeps its own state for such a topic in the meantime. If the topic will not return, an
// operator discards that state by deleting the special name, which no real topic can have.
func (d deleter) keptID(it item) (uuid.UUID, bool) {
	text, ok := strings.CutPrefix(it.topic(), backend.KeptPrefix)
	if !ok || d.kept == nil {
		return uuid.Nil, false
	}
	id, err := uuid.Parse(text)
	return id, err == nil
}

// item is one topic of a request, identified by name or by ID, together with its result.
type item struct {
	name *string
	id   uuid.UUID
	// failure is the error code and message for the response. The zero value means success.
	failure topicadmin.Fault
	// partitions is the topic's partition count, set once the topic is found.
	partitions int32
}

// strictSince is the first version whose clients understand THROTTLING_QUOTA_EXCEEDED (KIP-599).
// From this version on, a deletion that exceeds the client's quota is rejected. In earlier versions
// it is carried out, and the client is throttled afterwards.
const strictSince = 5

// delete handles one request. It rejects malformed and duplicate entries, looks up and authorizes
// the topics, and deletes those that have no error by then.
func (d deleter) delete(ctx context.Context, call handler.Call, req *kmsg.DeleteTopicsRequest) (*kmsg.DeleteTopicsResponse, error) {
	items := itemsOf(req)
	// Charge the memory for handling the request to the gateway's memory budget.
	if err := call.Reserve(ctx, topicadmin.Cost(lists.Seq(items, item.topic))); err != nil {
		return nil, err
	}
	switch {
	// Clients before version 3 do not know TOPIC_DELETION_DISABLED.
	case !d.enabled && req.Version < 3:
		return buildResponse(failAll(items, topicadmin.Fault{Code: kerr.InvalidRequest.Code})), nil
	case !d.enabled:
		return buildResponse(failAll(items, topicadmin.Refuse(kerr.TopicDeletionDisabled, "Topic deletion is disabled."))), nil
	case req.TimeoutMillis <= 0:
		return buildResponse(failAll(items, topicadmin.TimedOut)), nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(req.TimeoutMillis)*time.Millisecond)
	defer cancel()

	items = d.resolve(ctx, &permissions{call: call}, deduplicate(items))
	deleteAll := func() { d.deleteAll(ctx, call, items, req.Version >= strictSince) }
	if names := acceptedNames(items); d.jobs != nil && len(names) > 0 {
		d.jobs.CountLosses(ctx, names, deleteAll)
	} else {
		deleteAll()
	}
	return buildResponse(items), nil
}

// acceptedNames returns the topics that have no error so far.
func acceptedNames(items []item) (names []string) {
	for _, it := range items {
		if it.failure.OK() {
			names = append(names, it.topic())
		}
	}
	return names
}

// deleteAll deletes the topics that have no error so far, and sets their results. If strict is set, it refuses those
// that exceed the client's quota.
func (d deleter) deleteAll(ctx context.Context, call handler.Call, items []item, strict bool) {
	for i := range items {
		it := &items[i]
		if id, ok := d.keptID(*it); ok {
			if it.failure.OK() {
				// The argument false is byID: an unknown topic gets UNKNOWN_TOPIC_OR_PARTITION, not
				// UNKNOWN_TOPIC_ID.
				it.failure = faultOf(d.kept.DiscardTopic(ctx, id, call.Principal.String()), false)
			}
			continue
		}
		if it.failure.OK() {
			it.failure = topicadmin.Expired(ctx) // fails after a timeout or a disconnect
		}
		if it.failure.OK() && !call.ChargePartitions(int(it.partitions), strict) {
			it.failure = topicadmin.OverQuota
		}
		if it.failure.OK() {
			it.failure = faultOf(d.topics.DeleteTopic(ctx, it.id), false) // false is byID, as above
		}
	}
	// Only now, because the request may name these topics too.
	for _, it := range items {
		if it.failure.OK() {
			d.deleteDeadLetters(ctx, it.topic())
		}
	}
}

// deleteDeadLetters deletes the default dead-letter topic of a deleted topic, unless it is a mirror, which follows its
// own source. A failure leaves an ordinary topic, and is no reason to report that the deletion of the other has failed.
func (d deleter) deleteDeadLetters(ctx context.Context, deleted string) {
	letters, err := d.topics.Topic(ctx, topicname.DeadLetters(deleted))
	if err == nil && letters.Config.MirrorSource == "" {
		_ = d.topics.DeleteTopic(ctx, letters.ID)
	}
}

// itemsOf returns the entries of a request, from either the layout with names or the one with
// topic IDs.
func itemsOf(req *kmsg.DeleteTopicsRequest) []item {
	items := make([]item, 0, len(req.TopicNames)+len(req.Topics))
	for i := range req.TopicNames {
		items = append(items, item{name: &req.TopicNames[i]})
	}
	for i := range req.Topics {
		items = append(items, item{name: req.Topics[i].Topic, id: req.Topics[i].TopicID})
	}
	return items
}

// topic returns the name in the entry, or "".
func (it item) topic() string {
	if it.name == nil {
		return ""
	}
	return *it.name
}

func failAll(items []item, fault topicadmin.Fault) []item {
	for i := range items {
		items[i].failure = fault
	}
	return items
}

// identity is how an entry names its topic.
type identity struct {
	byID bool
	name string
	id   uuid.UUID
}

// identity returns how the entry names its topic; ok is false unless it has exactly one of a
// name and an ID.
func (it item) identity() (key identity, ok bool) {
	switch {
	case it.name != nil && it.id == uuid.Nil:
		return identity{name: *it.name}, true
	case it.name == nil && it.id != uuid.Nil:
		return identity{byID: true, id: it.id}, true
	}
	return identity{}, false
}

// deduplicate rejects entries that do not have exactly one of a name and an ID, and collapses
// duplicates into one entry with an error.
func deduplicate(items []item) []item {
	repeated := topicadmin.Repeated(func(yield func(identity) bool) {
		for _, it := range items {
			if key, ok := it.identity(); ok && !yield(key) {
				return
			}
		}
	})
	// Filter in place: out collects the entries that stay in the response.
	out, reported := items[:0], map[identity]bool{}
	for _, it := range items {
		key, ok := it.identity()
		switch {
		case !ok && it.name == nil:
			it.failure = topicadmin.Refuse(kerr.InvalidRequest, "Neither topic name nor id were specified.")
		case !ok:
			it.failure = topicadmin.Refuse(kerr.InvalidRequest, "You may not specify both topic name and topic id.")
		case reported[key]:
			continue
		case repeated[key]:
			it.failure = topicadmin.DuplicateName
			if key.byID {
				it.failure = topicadmin.Refuse(kerr.InvalidRequest, "Duplicate topic id.")
			}
			reported[key] = true
		}
		out = append(out, it)
	}
	return out
}

// faultOf converts a backend error, which may be nil, to the result for a topic. byID selects the
// error code for an unknown topic.
func faultOf(err error, byID bool) topicadmin.Fault {
	switch {
	case errors.Is(err, backend.ErrUnknownTopic) && byID:
		return topicadmin.Refuse(kerr.UnknownTopicID, "%s", kerr.UnknownTopicID.Description)
	case errors.Is(err, backend.ErrUnknownTopic):
		return topicadmin.Refuse(kerr.UnknownTopicOrPartition, "%s", kerr.UnknownTopicOrPartition.Description)
	}
	return topicadmin.Failed(err)
}

func buildResponse(items []item) *kmsg.DeleteTopicsResponse {
	resp := kmsg.NewPtrDeleteTopicsResponse()
	for _, it := range items {
		t := kmsg.NewDeleteTopicsResponseTopic()
		t.Topic, t.TopicID, t.ErrorCode, t.ErrorMessage = it.name, it.id, it.failure.Code, it.failure.Message
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}
