package iggypermissions

import (
	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend/iggy"
)

// This file maps Iggy's permissions to Kafka operations. Iggy groups topics into streams, and
// grants permissions globally, for a stream or for a topic. newGrants first reduces a user's
// permissions to one bit set, of type rights, for each of those scopes. topicRules and otherRules
// then list which rights each Kafka operation requires. In Iggy's terms, to poll is to consume and
// to send is to produce.

// rights is a bit set of permissions on a topic.
type rights uint8

const (
	poll   rights = 1 << iota // read its messages
	send                      // write messages to it
	view                      // read its settings
	manage                    // change and delete it
	create                    // create it

	all = poll | send | view | manage | create
)

// rule lists the rights that allow an operation on a topic. Any one of them is
// enough.
type rule struct {
	operation kmsg.ACLOperation
	anyOf     rights
}

// topicRules are the operations on topics. Kafka clients need DESCRIBE before
// they do anything with a topic, so the rights to poll and to send include it.
var topicRules = []rule{
	{kmsg.ACLOperationRead, poll},
	{kmsg.ACLOperationWrite, send},
	{kmsg.ACLOperationCreate, create},
	{kmsg.ACLOperationDelete, manage},
	{kmsg.ACLOperationAlter, manage},
	{kmsg.ACLOperationDescribe, view | poll | send},
	{kmsg.ACLOperationDescribeConfigs, view},
	{kmsg.ACLOperationAlterConfigs, manage},
}

// grants holds one user's permissions. It is immutable, and the zero value
// allows nothing.
type grants struct {
	global  rights            // on all topics
	streams map[string]rights // on all topics of a stream
	topics  map[string]rights // on one topic, by its Kafka name
	// onEveryTopic has the rights that hold on every possible topic, and onSomeTopic those that
	// hold on at least one.
	onEveryTopic, onSomeTopic rights

	// These are Iggy's global permissions read_servers, manage_servers and manage_users.
	readServers, manageServers, manageUsers bool
}

// newGrants converts an Iggy user's permissions. They refer to streams and topics by numeric ID,
// and namesByID (an iggy.Places) maps those IDs to names. Permissions for streams and topics that
// the gateway does not expose to Kafka clients are ignored.
func newGrants(user iggcon.UserInfoDetails, namesByID iggy.Places) *grants {
	g := &grants{}
	p := user.Permissions
	if p == nil || user.Status != iggcon.Active {
		return g
	}
	g.global = globalRights(p.Global)
	g.readServers, g.manageServers = p.Global.ReadServers || p.Global.ManageServers, p.Global.ManageServers
	g.manageUsers = p.Global.ManageUsers
	g.addStreams(p.Streams, namesByID)
	g.onEveryTopic, g.onSomeTopic = g.global, g.global
	// A right that the user has on every stream of the gateway applies to all topics, provided that
	// all of those streams exist. Missing is true if one has not been created yet.
	if common := all; len(namesByID.Streams) > 0 && !namesByID.Missing {
		for _, name := range namesByID.Streams {
			common &= g.streams[name]
		}
		g.onEveryTopic |= common
	}
	for _, r := range g.streams {
		g.onSomeTopic |= r
	}
	for _, r := range g.topics {
		g.onSomeTopic |= r
	}
	return g
}

func (g *grants) addStreams(streams map[int]*iggcon.StreamPermissions, namesByID iggy.Places) {
	g.streams, g.topics = map[string]rights{}, map[string]rights{}
	for id, stream := range streams {
		name, known := namesByID.Streams[uint32(id)] // #nosec G115 -- the server has ids of 32 bits
		if !known || stream == nil {
			continue
		}
		g.streams[name] = streamRights(*stream)
		for topic, p := range stream.Topics {
			if name, known := namesByID.Topics[iggy.Place{Stream: uint32(id), Topic: uint32(topic)}]; known && p != nil { // #nosec G115 -- the server has ids of 32 bits
				g.topics[name] = topicRights(*p)
			}
		}
	}
}

// globalRights, streamRights and topicRights follow the Iggy server's rules:
// managing streams or topics allows everything, and reading them also allows
// polling messages.

func globalRights(p iggcon.GlobalPermissions) rights {
	return rightsOf(p.ManageStreams || p.ManageTopics, p.ReadStreams || p.ReadTopics, p.PollMessages, p.SendMessages)
}

func streamRights(p iggcon.StreamPermissions) rights {
	return rightsOf(p.ManageStream || p.ManageTopics, p.ReadStream || p.ReadTopics, p.PollMessages, p.SendMessages)
}

// topicRights never includes create, because the topic already exists.
func topicRights(p iggcon.TopicPermissions) rights {
	return rightsOf(p.ManageTopic, p.ReadTopic, p.PollMessages, p.SendMessages) &^ create
}

func rightsOf(canManage, canRead, canPoll, canSend bool) (r rights) {
	if canManage {
		r |= all
	}
	if canRead {
		r |= view | poll
	}
	if canPoll {
		r |= poll
	}
	if canSend {
		r |= send
	}
	return r
}

// otherRule is an operation on a resource other than a topic, and the condition
// that allows it.
type otherRule struct {
	operation kmsg.ACLOperation
	allowed   func(*grants) bool
	// requirement describes the required permission, for the table in the manual.
	requirement string
}

func pollsSomewhere(g *grants) bool    { return g.onSomeTopic&poll != 0 }
func sendsSomewhere(g *grants) bool    { return g.onSomeTopic&send != 0 }
func sendsEverywhere(g *grants) bool   { return g.onEveryTopic&send != 0 }
func managesEverywhere(g *grants) bool { return g.onEveryTopic&manage != 0 }
func createsEverywhere(g *grants) bool { return g.onEveryTopic&create != 0 }
func readsServers(g *grants) bool      { return g.readServers }
func managesServers(g *grants) bool    { return g.manageServers }

// managesAll reports whether a user could obtain every permission. ALTER on the
// cluster requires that, because it allows AlterUserScramCredentials, and a
// SCRAM user gets the permissions of the Iggy user with the same name.
func managesAll(g *grants) bool { return g.manageServers && g.manageUsers }

// otherRules are the operations on all other resource types. Only super users
// may perform an operation that is not listed, such as CLUSTER_ACTION.
var otherRules = map[kmsg.ACLResourceType][]otherRule{
	kmsg.ACLResourceTypeGroup: {
		{kmsg.ACLOperationRead, pollsSomewhere, "Poll at least one topic"},
		{kmsg.ACLOperationDescribe, pollsSomewhere, "Poll at least one topic"},
		{kmsg.ACLOperationDescribeConfigs, pollsSomewhere, "Poll at least one topic"},
		{kmsg.ACLOperationDelete, managesEverywhere, "Manage all topics"},
		{kmsg.ACLOperationAlterConfigs, managesEverywhere, "Manage all topics"},
	},
	kmsg.ACLResourceTypeCluster: {
		{kmsg.ACLOperationDescribe, readsServers, "`read_servers` or `manage_servers`"},
		{kmsg.ACLOperationDescribeConfigs, readsServers, "`read_servers` or `manage_servers`"},
		{kmsg.ACLOperationAlterConfigs, managesServers, "`manage_servers`"},
		{kmsg.ACLOperationAlter, managesAll, "`manage_servers` and `manage_users`"},
		{kmsg.ACLOperationCreate, createsEverywhere, "Manage all topics"},
		{kmsg.ACLOperationIdempotentWrite, sendsEverywhere, "Send to all topics"},
	},
	kmsg.ACLResourceTypeTransactionalId: {
		{kmsg.ACLOperationDescribe, sendsSomewhere, "Send to at least one topic"},
		{kmsg.ACLOperationWrite, sendsSomewhere, "Send to at least one topic"},
	},
}

// allowsOnTopic reports whether the user may perform an operation on a topic of a
// stream.
func (g *grants) allowsOnTopic(op kmsg.ACLOperation, stream, name string) bool {
	return allowsTopic(g.global|g.streams[stream]|g.topics[name], op)
}

// allowsOnAnyTopic reports whether the user may perform an operation on at least one
// existing or future topic.
func (g *grants) allowsOnAnyTopic(op kmsg.ACLOperation) bool { return allowsTopic(g.onSomeTopic, op) }

// allowsTopic reports whether the rights r allow an operation on a topic.
func allowsTopic(r rights, op kmsg.ACLOperation) bool {
	for _, rule := range topicRules {
		if rule.operation == op {
			return r&rule.anyOf != 0
		}
	}
	return false
}

// allowsOnOther reports whether the user may perform an operation on a resource that is
// not a topic.
func (g *grants) allowsOnOther(op kmsg.ACLOperation, kind kmsg.ACLResourceType) bool {
	for _, rule := range otherRules[kind] {
		if rule.operation == op {
			return rule.allowed(g)
		}
	}
	return false
}
