package faults

import (
	"context"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/plugin"
)

// This file fails some topics or partitions of a request, and has the others served.

// failsByTopic reports whether the rules for a request's API can select topics.
func failsByTopic(req kmsg.Request) bool {
	return slices.Contains([]kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetCommit, kmsg.Metadata}, kmsg.Key(req.Key()))
}

// failTopics takes what the rule selects out of the request, so that it is not applied, and adds it to the
// response with the rule's error. names has the name of each topic in x.whole, if the rule has a topic.
func (x exchange) failTopics(ctx context.Context, a *AcceptedRule, names []string, rest plugin.Next[kmsg.Response]) (kmsg.Response, error) {
	taken, left := a.rule.split(x.whole, names)
	failed, err := x.errorResponse(ctx, a, taken)
	if err != nil || failsWhole(failed) {
		return failed, err
	}
	topicsOf(x.whole).Set(left)
	if fetch, ok := x.sent.(*kmsg.FetchRequest); ok {
		fetch.MaxWaitMillis = 0 // as in Kafka, an error is returned at once
	}
	if left.Len() == 0 {
		if x.sent == x.whole && a.key != kmsg.Metadata.Int16() { // other plugins may change Metadata's brokers
			return failed, nil
		}
		// The handler must see every request of a fetch session unchanged, or the session would end.
		// Its records are then discarded, and the client fetches them again.
		rest = x.next
	}
	served, err := rest(ctx)
	if err != nil || served == nil || failsWhole(served) { // it is nil for a Produce request with acks=0
		return served, err
	}
	// The rule has selected everything, so all topics of the response are replaced with the failed ones.
	if left.Len() == 0 { // this also drops the list of all topics that Metadata version 0 has then returned
		topicsOf(served).Set(topicsOf(failed))
		return served, nil
	}
	for _, topic := range topicsOf(failed).Seq2() {
		mergeTopic(topicsOf(served), topic)
	}
	return served, nil
}

func asksForAllTopics(req kmsg.Request) bool {
	metadata, ok := req.(*kmsg.MetadataRequest)
	return ok && (metadata.Topics == nil || metadata.Version == 0 && len(metadata.Topics) == 0)
}

// omitTopic leaves a topic out of the list of all topics, as Kafka does with a missing or forbidden one.
func omitTopic(ctx context.Context, name string, rest plugin.Next[kmsg.Response]) (kmsg.Response, error) {
	resp, err := rest(ctx)
	if all, ok := resp.(*kmsg.MetadataResponse); ok && err == nil {
		all.Topics = slices.DeleteFunc(all.Topics, func(t kmsg.MetadataResponseTopic) bool { return t.Topic != nil && *t.Topic == name })
	}
	return resp, err
}

// topicsOf returns the field Topics, which the requests and the responses of those APIs all have.
func topicsOf(message interface{ Key() int16 }) reflect.Value {
	return reflect.ValueOf(message).Elem().FieldByName("Topics")
}

func partitionsOf(topic reflect.Value) reflect.Value { return topic.FieldByName("Partitions") }

func indexOf(partition reflect.Value) int64 { return partition.FieldByName("Partition").Int() }

// split divides a request without changing it. taken is a copy of req with only the topics and partitions that the
// rule selects. left is a slice of the type of req's Topics, with all others. If the rule has a topic, names has the
// name of each topic in req.
func (r Rule) split(req kmsg.Request, names []string) (taken kmsg.Request, left reflect.Value) {
	taken = kmsg.RequestForKey(req.Key())
	reflect.ValueOf(taken).Elem().Set(reflect.ValueOf(req).Elem())
	left = reflect.MakeSlice(topicsOf(req).Type(), 0, 0) // a nil list would ask Metadata for all topics
	selected := left
	for i, topic := range topicsOf(req).Seq2() {
		switch {
		case r.Topic != "" && r.Topic != names[i.Int()]:
			left = reflect.Append(left, topic)
		case r.Partition == nil:
			selected = reflect.Append(selected, topic)
		default:
			named, others := divide(partitionsOf(topic), func(p reflect.Value) bool { return indexOf(p) == int64(*r.Partition) })
			selected = appendTopic(selected, topic, named)
			left = appendTopic(left, topic, others)
		}
	}
	topicsOf(taken).Set(selected)
	return taken, left
}

// appendTopic appends a copy of a topic that has the given partitions, unless there are none.
func appendTopic(topics, topic, partitions reflect.Value) reflect.Value {
	if partitions.Len() > 0 {
		topics = reflect.Append(topics, topic)
		partitionsOf(topics.Index(topics.Len() - 1)).Set(partitions)
	}
	return topics
}

// mergeTopic adds a failed topic to the topics of a response, which then lists it once. Its partitions
// replace what a fetch session has served of them.
func mergeTopic(topics, failed reflect.Value) {
	partitions := partitionsOf(failed)
	replaced := map[int64]bool{}
	for _, p := range partitions.Seq2() {
		replaced[indexOf(p)] = true
	}
	same, others := divide(topics, func(served reflect.Value) bool { return sameTopic(served, failed) })
	for _, served := range same.Seq2() {
		_, kept := divide(partitionsOf(served), func(p reflect.Value) bool { return replaced[indexOf(p)] })
		partitions.Set(reflect.AppendSlice(partitions, kept))
	}
	topics.Set(reflect.Append(others, failed))
}

// sameTopic compares by what the client has sent, which is all that a failed topic has.
func sameTopic(served, failed reflect.Value) bool {
	if id := failed.FieldByName("TopicID"); id.IsValid() && !id.IsZero() {
		return id.Equal(served.FieldByName("TopicID"))
	}
	return reflect.Indirect(failed.FieldByName("Topic")).Equal(reflect.Indirect(served.FieldByName("Topic")))
}

// divide copies the elements of a slice into two new ones.
func divide(list reflect.Value, matches func(reflect.Value) bool) (matching, others reflect.Value) {
	matching, others = reflect.Zero(list.Type()), reflect.Zero(list.Type())
	for _, element := range list.Seq2() {
		if matches(element) {
			matching = reflect.Append(matching, element)
		} else {
			others = reflect.Append(others, element)
		}
	}
	return matching, others
}
