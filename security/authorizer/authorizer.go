// Package authorizer selects the authorizer that the configuration names. Plugins
// register the available authorizers as candidates, and only the selected one is
// created.
//
// An authorizer is registered by an fx option that provides an [Out] with its
// name and constructor. acls.Candidate is such an option:
//
//	fx.Options(authorizer.Module, acls.Candidate)
//
// An authorizer that also implements security.ACLs can be managed with
// kafka-acls (DescribeAcls, CreateAcls and DeleteAcls). This package handles
// super users, so authorizers do not have to.
package authorizer

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/plugins/choice"
	"github.com/iggykafka/gateway/internal/plugins/wiring"
)

// Candidate is an authorizer that authorization.authorizer can select.
type Candidate struct {
	Name string
	// Make creates the authorizer. It is called once, and only if this candidate
	// is selected, so fx lifecycle hooks belong inside it.
	Make func() (security.Authorizer, error)
}

// key describes the configuration key that selects a candidate. Words lists the values that
// the key accepts besides the candidates' names.
var key = choice.Key[Candidate]{
	Name: "authorization.authorizer", Kind: "authorizers", NameOf: func(c Candidate) string { return c.Name }, Words: []string{None},
	Group: wiring.Group{Name: "gateway.authorizers", What: "added authorizers"},
}

// withSuperUsers allows super users everything, and asks the authorizer about
// all others.
type withSuperUsers struct {
	users map[security.Principal]bool
	security.Authorizer
}

// Authorize implements security.Authorizer.
func (a withSuperUsers) Authorize(ctx context.Context, who security.Requester, op kmsg.ACLOperation, on security.Resource) bool {
	return a.users[who.Principal] || a.Authorizer.Authorize(ctx, who, op, on)
}

// AuthorizeAny implements security.Authorizer.
func (a withSuperUsers) AuthorizeAny(ctx context.Context, who security.Requester, op kmsg.ACLOperation, on kmsg.ACLResourceType) bool {
	return a.users[who.Principal] || a.Authorizer.AuthorizeAny(ctx, who, op, on)
}

// withReplicaState protects the topic in which a replica keeps its state: writing to that topic also requires ALTER
// on the cluster. Records in it can stop the replica, or make it delete users and ACLs. WRITE on all topics must not
// be enough for that.
type withReplicaState struct {
	topic security.Resource
	security.Authorizer
}

// Authorize implements security.Authorizer.
func (a withReplicaState) Authorize(ctx context.Context, who security.Requester, op kmsg.ACLOperation, on security.Resource) bool {
	if !a.Authorizer.Authorize(ctx, who, op, on) {
		return false
	}
	writesState := op == kmsg.ACLOperationWrite && on == a.topic
	return !writesState || a.Authorizer.Authorize(ctx, who, kmsg.ACLOperationAlter, security.Cluster)
}
