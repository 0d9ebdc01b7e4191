package deletetopics

import (
	"context"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/topicadmin"
)

// This file looks up the topics of a DeleteTopics request and authorizes their deletion. A client
// may delete a topic if it has DELETE on the cluster, or else the required permissions on the
// topic.

// checks lists the authorization checks that the handler makes.
var checks = []handler.Check{
	{
		Operation: kmsg.ACLOperationDelete, Resource: kmsg.ACLResourceTypeCluster,
		Code: kerr.TopicAuthorizationFailed.Code,
	},
	{
		Operation: kmsg.ACLOperationDescribe, Resource: kmsg.ACLResourceTypeTopic, Of: "each topic",
		Code: kerr.TopicAuthorizationFailed.Code, When: "the cluster check is denied; the next check must pass too",
	},
	{
		Operation: kmsg.ACLOperationDelete, Resource: kmsg.ACLResourceTypeTopic, Of: "each topic",
		Code: kerr.TopicAuthorizationFailed.Code, When: "the cluster check is denied; the previous check must pass too",
	},
}

// permissions checks the caller's permissions on the topics of one request.
type permissions struct {
	call handler.Call
	// The cluster-wide DELETE permission is checked once, and cached here.
	clusterChecked, clusterAllowed bool
}

// onCluster reports whether the caller has DELETE on the cluster, which allows it to delete every
// topic. A denial is not audited, because the topic's own ACLs may still allow the deletion.
func (p *permissions) onCluster(ctx context.Context) bool {
	if !p.clusterChecked {
		p.clusterChecked, p.clusterAllowed = true, p.call.AllowedClusterUnaudited(ctx, kmsg.ACLOperationDelete)
	}
	return p.clusterAllowed
}

// onTopic reports whether the caller may describe and delete the named topic. If quiet is set,
// denials are not written to the audit log. Callers set it for an entry that already has an error.
func (p *permissions) onTopic(ctx context.Context, name string, quiet bool) (mayDescribe, mayDelete bool) {
	if p.onCluster(ctx) {
		return true, true
	}
	allowed := p.call.Allowed
	if quiet {
		allowed = p.call.AllowedUnaudited
	}
	mayDescribe = allowed(ctx, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic, name)
	return mayDescribe, allowed(ctx, kmsg.ACLOperationDelete, kmsg.ACLResourceTypeTopic, name)
}

// resolve looks up and authorizes the topics, and fills in the name and ID of each topic that may
// be deleted. An item is one entry of the request, and its failure field holds its error, if any.
// resolve filters items in place and returns the result.
//
// If one entry has a topic's name and another has its ID, they are merged into one entry with an
// error. Entries that were already rejected as duplicates are looked up too. Otherwise a topic
// whose name appears twice could still be deleted through its ID, or the reverse.
func (d deleter) resolve(ctx context.Context, perms *permissions, items []item) []item {
	// out collects the entries for the response, and at maps a topic ID to its index in out.
	out, at := items[:0], map[uuid.UUID]int{}
	for _, it := range items {
		if _, ok := it.identity(); !ok { // it has both a name and an ID, or neither
			out = append(out, it)
			continue
		}
		// keptID recognizes a special name that asks to discard the state that the gateway has kept
		// for a topic that disappeared from the storage. There is no topic name for an ACL to
		// match, so such an entry requires DELETE on the cluster.
		if _, ok := d.keptID(it); ok {
			if it.failure.OK() && !perms.onCluster(ctx) {
				it.failure = topicadmin.TopicDenied
			}
			out = append(out, it)
			continue
		}
		topic, fault := d.find(ctx, perms, &it)
		switch first, seen := at[topic.ID]; {
		case !fault.OK():
			if it.failure.OK() {
				it.failure = fault
			}
		case seen:
			out[first] = item{name: &topic.Name, id: topic.ID, failure: topicadmin.Refuse(kerr.InvalidRequest,
				"The provided topic name maps to an ID that was already supplied.")}
			continue
		default:
			at[topic.ID] = len(out)
			if it.failure.OK() {
				it.name, it.id, it.partitions = &topic.Name, topic.ID, topic.Partitions
			}
		}
		out = append(out, it)
	}
	return out
}

// find looks up a topic that the caller may delete. A caller without DESCRIBE permission gets
// the same error whether or not a named topic exists. If deletion by ID is denied, the topic's
// name is returned only to a caller that may describe it. The Fault is a Kafka error code and
// message, and is the zero value on success.
func (d deleter) find(ctx context.Context, perms *permissions, it *item) (backend.Topic, topicadmin.Fault) {
	quiet := !it.failure.OK()
	if it.name != nil {
		mayDescribe, mayDelete := perms.onTopic(ctx, *it.name, quiet)
		if !mayDescribe {
			return backend.Topic{}, topicadmin.TopicDenied
		}
		topic, err := d.topics.Topic(ctx, *it.name)
		if err == nil && !mayDelete {
			return backend.Topic{}, topicadmin.TopicDenied
		}
		// faultOf converts the error, which may be nil. Its second argument says whether the lookup
		// was by ID, which selects the code for an unknown topic.
		return topic, faultOf(err, false)
	}
	topic, err := d.topics.TopicByID(ctx, it.id)
	if err != nil {
		return topic, faultOf(err, true)
	}
	mayDescribe, mayDelete := perms.onTopic(ctx, topic.Name, quiet)
	if mayDelete {
		return topic, topicadmin.Fault{}
	}
	if mayDescribe && !quiet {
		it.name = &topic.Name
	}
	return backend.Topic{}, topicadmin.TopicDenied
}
