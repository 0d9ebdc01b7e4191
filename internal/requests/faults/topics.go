package faults

import (
	"context"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/plugin"
)

// This file fails some topics of a request, and has the others served.

// failsByTopic reports whether the rules for a request's API can select topics.
func failsByTopic(req kmsg.Request) bool {
	return slices.Contains([]kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetCommit}, kmsg.Key(req.Key()))
}

// failTopics takes the selected topics out of the request, so that they are not applied, and adds them to the
// response with the rule's error. selected gets the index of a topic in x.whole.
func (x exchange) failTopics(ctx context.Context, a *Added, selected func(int) bool, rest plugin.Next[kmsg.Response]) (kmsg.Response, error) {
	taken, left := takeTopics(x.whole, selected)
	failed, err := x.errorResponse(ctx, a, taken)
	if err != nil {
		return nil, err
	}
	if fetch, ok := x.sent.(*kmsg.FetchRequest); ok {
		if failed.(*kmsg.FetchResponse).ErrorCode != 0 { // an error of the session concerns all topics
			return failed, nil
		}
		fetch.MaxWaitMillis = 0 // as in Kafka, an error is returned at once
	}
	if left == 0 {
		if x.sent == x.whole {
			return failed, nil
		}
		// The handler must see every request of a fetch session unchanged, or the session would end.
		// Its records are then discarded, and the client fetches them again.
		rest = x.next
	}
	served, err := rest(ctx)
	if err != nil {
		return nil, err
	}
	mergeTopics(served, failed)
	return served, nil
}

// topicsOf returns the field Topics, which the requests and the responses of those APIs all have.
func topicsOf(message interface{ Key() int16 }) reflect.Value {
	return reflect.ValueOf(message).Elem().FieldByName("Topics")
}

// takeTopics moves the selected topics of req to a copy of it, and returns how many are left.
func takeTopics(req kmsg.Request, selected func(int) bool) (taken kmsg.Request, left int) {
	taken = kmsg.RequestForKey(req.Key())
	reflect.ValueOf(taken).Elem().Set(reflect.ValueOf(req).Elem())
	all := reflect.ValueOf(topicsOf(req).Interface()) // a copy of the field, which is cleared next
	topicsOf(req).SetZero()
	topicsOf(taken).SetZero()
	for i := range all.Len() {
		to := topicsOf(req)
		if selected(i) {
			to = topicsOf(taken)
		}
		to.Set(reflect.Append(to, all.Index(i)))
	}
	return taken, topicsOf(req).Len()
}

// mergeTopics adds the topics of failed to served.
func mergeTopics(served, failed kmsg.Response) {
	switch served := served.(type) {
	case nil: // a Produce request with acks=0
	case *kmsg.FetchResponse:
		mergeFetched(served, failed.(*kmsg.FetchResponse))
	default:
		topicsOf(served).Set(reflect.AppendSlice(topicsOf(served), topicsOf(failed)))
	}
}

// mergeFetched also removes what a fetch session has served of the failed topics.
func mergeFetched(served, failed *kmsg.FetchResponse) {
	if served.ErrorCode != 0 {
		return
	}
	replaced := map[topicKey]bool{}
	for _, t := range failed.Topics {
		replaced[topicKey{t.Topic, t.TopicID}] = true
	}
	served.Topics = slices.DeleteFunc(served.Topics, func(t kmsg.FetchResponseTopic) bool { return replaced[topicKey{t.Topic, t.TopicID}] })
	served.Topics = append(served.Topics, failed.Topics...)
}
