package iggypermissions

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/security/acls"
)

// This file presents Iggy's permissions as read-only Kafka ACLs, so that kafka-acls can list them.
// Iggy groups topics into streams, and grants permissions globally, for a stream or for a topic. The
// type grants holds one user's permissions, and the type rights is a bit set of topic permissions.

// listTTL is how long the listing of all permissions is cached. The cache
// helps a DeleteAcls request, which reads the listing once per filter.
const listTTL = time.Second

// errReadOnly is returned for every attempt to change permissions.
var errReadOnly = security.Refuse(kerr.InvalidRequest,
	"ACLs are read-only because authorization.authorizer is iggy; change user permissions with Iggy's own tools.")

// CreateACLs implements security.ACLs. It always fails.
func (a *Authorizer) CreateACLs(_ context.Context, list []security.ACL) []error {
	return slices.Repeat([]error{errReadOnly}, len(list))
}

// DeleteACLs implements security.ACLs. It always fails.
func (a *Authorizer) DeleteACLs(_ context.Context, filters []security.ACLFilter) []security.DeletedACLs {
	return slices.Repeat([]security.DeletedACLs{{Err: errReadOnly}}, len(filters))
}

// DescribeACLs implements security.ACLs. It lists the permissions of all active
// users as equivalent ACLs. A stream permission is shown for each existing
// topic of the stream, or as a wildcard if all topics are in that stream.
func (a *Authorizer) DescribeACLs(ctx context.Context, filter security.ACLFilter) ([]security.ACL, error) {
	all, err := a.list.get(ctx, listTTL, a.listAll)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return nil, err
	}
	var matched []security.ACL
	for _, acl := range all {
		if acls.Matches(filter, acl) {
			matched = append(matched, acl)
		}
	}
	return matched, nil
}

// listAll fetches all users and converts their permissions to ACLs. It fails if
// that gives more than Config.MaxACLs.
func (a *Authorizer) listAll(ctx context.Context) ([]security.ACL, error) {
	// Places returns the names of the streams and topics, by their numeric IDs.
	namesByID, err := a.streamMap.get(ctx, streamMapTTL, a.server.Places)
	if err != nil {
		return nil, err
	}
	names, err := a.server.UserNames(ctx)
	if err != nil {
		return nil, a.listingError(err)
	}
	var all []security.ACL
	for _, name := range names {
		user, err := a.server.User(ctx, name)
		switch {
		case errors.Is(err, iggy.ErrNoUser):
			continue // the user was deleted meanwhile
		case err != nil:
			return nil, a.listingError(err)
		}
		all = append(all, a.aclsOf(security.User(name), newGrants(user, namesByID), namesByID)...)
		if len(all) > a.cfg.MaxACLs {
			return nil, security.Refuse(kerr.PolicyViolation, "The Iggy permissions map to more than %d ACLs (authorization.max_acls).", a.cfg.MaxACLs)
		}
	}
	slices.SortFunc(all, acls.Compare)
	return all, nil
}

// listingError returns the error that DescribeACLs reports for a failed lookup. A rejection by the
// Iggy server is logged and becomes UNKNOWN_SERVER_ERROR. Other errors are returned unchanged.
func (a *Authorizer) listingError(err error) error {
	a.logRejection(err)
	if !isRejection(err) {
		return err
	}
	return security.Refuse(kerr.UnknownServerError, "The Iggy server rejected the gateway's request for user permissions.")
}

// aclsOf returns the ACLs that are equivalent to a user's permissions. Permissions on all topics
// become wildcard ACLs. A single topic gets ACLs only for the operations that the wildcard ACLs do
// not allow. namesByID has the names of the existing streams and topics.
func (a *Authorizer) aclsOf(who security.Principal, g *grants, namesByID iggy.Places) []security.ACL {
	if who == security.Anonymous {
		return nil // an Iggy user named ANONYMOUS is denied everything
	}
	var list []security.ACL
	allow := func(kind kmsg.ACLResourceType, name string, op kmsg.ACLOperation) {
		list = append(list, security.ACL{
			Type: kind, Pattern: kmsg.ACLResourcePatternTypeLiteral, Name: name, Principal: who.String(), Host: "*",
			Operation: op, Permission: kmsg.ACLPermissionTypeAllow,
		})
	}
	everywhere := g.global
	// Without a mapping of topics to streams, all topics are in one stream, so permissions on that
	// stream apply to every topic.
	if !a.server.Mapped() {
		for _, r := range g.streams { // there is only one stream
			everywhere |= r
		}
	}
	eachTopicOperation(everywhere, 0, func(op kmsg.ACLOperation) { allow(kmsg.ACLResourceTypeTopic, "*", op) })
	for _, topic := range namesByID.Topics {
		onTopic := g.streams[a.server.StreamOf(topic)] | g.topics[topic]
		eachTopicOperation(onTopic, everywhere, func(op kmsg.ACLOperation) { allow(kmsg.ACLResourceTypeTopic, topic, op) })
	}
	// Add the operations on groups, transactional IDs and the cluster.
	for kind, rules := range otherRules {
		name := "*"
		if kind == kmsg.ACLResourceTypeCluster {
			name = security.ClusterName
		}
		for _, rule := range rules {
			if rule.allowed(g) {
				allow(kind, name, rule.operation)
			}
		}
	}
	return list
}

// eachTopicOperation calls yield for every topic operation that the permissions in granted allow,
// unless those in except allow it too.
func eachTopicOperation(granted, except rights, yield func(kmsg.ACLOperation)) {
	for _, rule := range topicRules {
		if allowsTopic(granted, rule.operation) && !allowsTopic(except, rule.operation) {
			yield(rule.operation)
		}
	}
}
