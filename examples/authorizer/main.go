// Command authorizer is a gateway in which each team owns the names with its prefix.
// The user orders may describe the cluster, and do anything with the topics, groups
// and transactional IDs that begin with "orders.". A user who is in no team is denied
// everything. The setting authorization.authorizer: teams selects this authorizer.
package main

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/plugin"
	"github.com/iggykafka/gateway/security/authorizer"
)

func main() { app.Main(gateway.Plugins(), module) }

var module = plugin.New("teams", func() authorizer.Out {
	return authorizer.Out{Candidate: authorizer.Candidate{
		Name: "teams", Make: func() (security.Authorizer, error) { return teams{"orders", "billing"}, nil },
	}}
})

// teams lists the users who have any permissions.
type teams []string

func (t teams) Authorize(ctx context.Context, who security.Requester, op kmsg.ACLOperation, on security.Resource) bool {
	if on.Type == kmsg.ACLResourceTypeCluster {
		return op == kmsg.ACLOperationDescribe && t.AuthorizeAny(ctx, who, op, on.Type)
	}
	return strings.HasPrefix(on.Name, who.Principal.Name+".") && t.AuthorizeAny(ctx, who, op, on.Type)
}

// AuthorizeAny reports whether the user may use any resource of a type. Clients can
// send invalid operations and types, which must be denied.
func (t teams) AuthorizeAny(ctx context.Context, who security.Requester, op kmsg.ACLOperation, on kmsg.ACLResourceType) bool {
	return ctx.Err() == nil && who.Principal.Type == security.UserType && slices.Contains(t, who.Principal.Name) &&
		op >= kmsg.ACLOperationRead && op <= kmsg.ACLOperationAlterConfigs &&
		on >= kmsg.ACLResourceTypeTopic && on <= kmsg.ACLResourceTypeTransactionalId
}
