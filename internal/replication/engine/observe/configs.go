package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// This file defines Config, and compares two kinds of configs: the cluster's defaults for topics, and the configs of groups.

// Config is one config as an Item. It belongs to a mirror if Topic is set, and to a group if Group is set. Otherwise it
// is one of the cluster's defaults for topics.
type Config struct {
	Topic, Group, Name, Value string
	// MirrorSource is the value of the topic's config mirror.source, which names the source topic that it mirrors.
	MirrorSource string
	// TargetKeepsLonger is true if the config is a retention limit whose value on the target keeps more than the source's.
	TargetKeepsLonger bool
}

// Key implements Item.
func (c Config) Key() string {
	switch {
	case c.Topic != "":
		return TopicConfigKeyPrefix + c.Name + " " + c.Topic
	case c.Group != "":
		return GroupConfigKeyPrefix + c.Name + " " + c.Group
	}
	return TopicDefaultKeyPrefix + c.Name
}

// Content implements Item. An empty Content means that an item has nothing that can change, so the "=" keeps it from
// being empty when the value is.
func (c Config) Content() string { return "=" + c.Value }

func (c Config) String() string {
	switch {
	case c.Topic != "":
		return fmt.Sprintf("%s=%s of the topic %s", c.Name, c.Value, c.Topic)
	case c.Group != "":
		return fmt.Sprintf("%s=%s of the group %s", c.Name, c.Value, c.Group)
	}
	return fmt.Sprintf("the topic default %s=%s", c.Name, c.Value)
}

func sameValue(a, b Config) bool { return a.Value == b.Value }

// errUnlisted says that a cluster cannot list a kind of configs.
var errUnlisted = errors.New("the configs cannot be listed")

// configLister returns a cluster's configs of one kind, or errUnlisted.
type configLister func(context.Context, *cluster.Cluster, pair.Scope) ([]Config, error)

// compareConfigs compares one kind of configs. A side that cannot list them contributes none. The result says whether
// the source has listed them, because only then does an omitted config not exist there.
func (o *Observer) compareConfigs(ctx context.Context, scope pair.Scope, list configLister) (Fact[Comparison[Config]], error) {
	const permission = "DESCRIBE_CONFIGS on the cluster and the groups"
	// A replica removes from the target the configs that the source's list omits. It checks the cluster ID in case
	// another cluster has taken over the source's address.
	source, err := list(ctx, o.checkingClusterID(o.source), scope)
	sourceListed := !errors.Is(err, errUnlisted)
	if sourceListed && err != nil {
		return factOrFatal(ctx, Comparison[Config]{}, cluster.WithPermissionHint(err, permission))
	}
	target, err := list(ctx, o.target, scope)
	if errors.Is(err, errUnlisted) {
		err = nil
	}
	return factOrFatal(ctx, Compare(source, target, sourceListed, sameValue), cluster.WithPermissionHint(err, permission))
}

// catalog knows which broker configs are topic defaults.
var catalog, _ = topicconfig.NewCatalog(nil)

// topicDefaults is the configLister for the dynamic defaults that apply to all topics of a cluster.
func topicDefaults(ctx context.Context, side *cluster.Cluster, _ pair.Scope) (all []Config, _ error) {
	const allBrokers = ""
	described, err := side.Describe(ctx, kmsg.ConfigResourceTypeBroker, []string{allBrokers})
	for name, value := range described[allBrokers].Effective {
		_, isTopicDefault := catalog.LookupBroker(name)
		// min.insync.replicas is not copied. It depends on how many replicas a cluster's partitions have, and Kafka
		// stores a default for it even if no operator has set one.
		if isTopicDefault && name != "min.insync.replicas" {
			all = append(all, Config{Name: name, Value: value})
		}
	}
	return all, cmp.Or(err, described[allBrokers].Err)
}

// groupConfigs is the configLister for the configs that are set on the selected groups.
func groupConfigs(ctx context.Context, side *cluster.Cluster, scope pair.Scope) (all []Config, _ error) {
	req := kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}}
	var groups []string
	err := side.Retry(ctx, func() error {
		resp, err := req.RequestWith(ctx, side.AnyBroker())
		switch {
		case cluster.Unsupported(err):
			return errUnlisted
		case err != nil:
			return err
		case resp.Version == 0: // that version lists only client metrics
			return errUnlisted
		}
		for _, resource := range resp.ConfigResources {
			groups = append(groups, resource.Name)
		}
		return cluster.ResponseError(resp.ErrorCode, nil)
	})
	if err != nil {
		return nil, err
	}
	groups = slices.DeleteFunc(groups, func(name string) bool { return !scope.CoversGroup(name) })
	described, err := side.Describe(ctx, kmsg.ConfigResourceTypeGroupConfig, groups)
	for group, configs := range described {
		for name, value := range configs.Overrides { // those that are set on the group itself
			all = append(all, Config{Group: group, Name: name, Value: value})
		}
		err = cmp.Or(err, configs.Err)
	}
	return all, err
}
