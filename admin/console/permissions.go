package console

import (
	"context"
	"net/http"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/security"
)

// The console shows an authenticated user what the Kafka APIs would. A page about one resource
// needs a permission, and lists leave out what the user may not describe.

const (
	read            = kmsg.ACLOperationRead
	write           = kmsg.ACLOperationWrite
	describe        = kmsg.ACLOperationDescribe
	describeConfigs = kmsg.ACLOperationDescribeConfigs
)

// requires builds a page only for users with a permission on the resource that the URL names. The
// check comes first, so a denial does not reveal whether the resource exists.
func requires(api kmsg.Key, op kmsg.ACLOperation, resource func(name string) security.Resource, build builder) builder {
	return func(ctx context.Context, r *http.Request) (any, error) {
		if err := viewer.From(ctx).Require(ctx, api, op, resource(r.URL.Query().Get("name"))); err != nil {
			return nil, err
		}
		return build(ctx, r)
	}
}

func wholeCluster(string) security.Resource { return security.Cluster }

// mayDescribeCluster reports whether the user may see sizes, storage and figures of the whole gateway.
func mayDescribeCluster(ctx context.Context) bool { return viewer.May(ctx, describe, security.Cluster) }

// visibleTopics returns the topics that the user may describe.
func visibleTopics(ctx context.Context, store Store) ([]backend.Topic, error) {
	all, err := store.AllTopics(ctx)
	return viewer.Filter(ctx, all, func(t backend.Topic) security.Resource { return viewer.Topic(t.Name) }), err
}
