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

// Hidden says whether the source may have topics or groups that the scope would cover, and that the client cannot see.
// Each field is false if the operator has chosen those.
type Hidden struct{ Topics, Groups bool }

// FindHidden finds out what the source may hide.
//
// A broker lists all groups only to a client with DESCRIBE on the cluster, which a list of the ACLs needs too. Without
// that permission, nothing reveals the names of the other groups.
func (o *Observer) FindHidden(ctx context.Context, scope pair.Scope) (hidden Hidden, err error) {
	allTopics := len(scope.TopicPatterns) == 0
	allGroups := len(scope.GroupPatterns) == 0 && !slices.Contains(scope.ExcludeGroups, "*")
	if !allTopics && !allGroups {
		return hidden, nil
	}
	acls, err := allACLs(ctx, o.source)
	if errors.Is(err, kerr.SecurityDisabled) {
		return hidden, nil
	}
	if cluster.IsFatal(ctx, err) {
		return hidden, err
	}
	hidden.Groups = allGroups && cluster.Denied(err)
	if !allTopics {
		return hidden, nil
	}
	hidden.Topics, err = o.hidesTopics(ctx, scope, acls)
	return hidden, err
}

// hidesTopics reports whether the client may not describe some topic that the scope would cover.
//
// A list of topics omits the hidden ones, but a request that names one is denied. So it asks for the topics in the
// source's log directories, and for a name that should match no ACL. If the source reports no log directories, it
// asks for the names in the ACLs instead, whose topics need not exist.
func (o *Observer) hidesTopics(ctx context.Context, scope pair.Scope, acls []ACL) (bool, error) {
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
