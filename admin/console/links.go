package console

import (
	"context"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/security"
)

// openable has the permissions that decide which links a page shows.
type openable struct{ cluster, quotas, messages, schemas, actions, everything bool }

// openableBy returns the links that the user of ctx may open. topic is the topic that the page is about, or "".
func openableBy(ctx context.Context, topic string) openable {
	return openable{
		cluster: mayDescribeCluster(ctx), quotas: viewer.May(ctx, describeConfigs, security.Cluster),
		everything: viewer.From(ctx) == nil || viewer.From(ctx).Authorizer == nil,
		messages:   topic == "" || viewer.May(ctx, read, viewer.Topic(topic)),
	}
}

// may reports whether the user may open a view.
func (o openable) may(view string) bool {
	switch view {
	case "live", "security", "acls", "users", "apis":
		return o.cluster
	case "subjects":
		return o.schemas
	case "quotas":
		return o.quotas
	case "everything":
		return o.everything
	case "action":
		return o.actions
	case "messages":
		return o.messages
	}
	return true
}
