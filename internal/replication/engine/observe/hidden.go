package observe

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// HidesTopics reports whether the source may have topics that the scope would cover, and that the client may not
// describe. It is false if the operator has chosen the topics.
//
// A list of topics omits the hidden ones, but a request that names one is denied. So it asks for the topics in the
// source's log directories, and for a name that should match no ACL. If the source reports no log directories, it
// asks for the names in the ACLs instead, whose topics need not exist.
func (o *Observer) HidesTopics(ctx context.Context, scope pair.Scope) (bool, error) {
	if len(scope.TopicPatterns) > 0 {
		return false, nil
	}
	acls, err := allACLs(ctx, o.source)
	if errors.Is(err, kerr.SecurityDisabled) {
		return false, nil
	}
	names := []string{"kafka-gateway-migrate-probe"}
	stored := o.source.Storage(ctx, nil)
	for _, acl := range acls {
		if len(stored) == 0 && acl.Resource == kmsg.ACLResourceTypeTopic && acl.Name != "*" {
			names = append(names, acl.Name)
		}
	}
	for partition := range stored {
		names = append(names, partition.Topic)
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		wasCopied := o.pair.State().Topics[name] != nil // the verdict reports such a topic by its name
		return wasCopied || !scope.CoversTopic(cluster.Topic{Name: name})
	})
	source, err := o.pair.ReadSource(ctx)
	if err != nil {
		return false, err
	}
	if err := o.pair.Source.LookUpOmitted(ctx, source, names); err != nil {
		return false, err
	}
	return slices.ContainsFunc(names, func(name string) bool { return cluster.Denied(source.Unknown[name]) }), nil
}
