package observe

import (
	"context"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// This file collects the comparisons of everything but records and commits. A run passes the result to assess.Reconcile,
// which decides what to change or report.

// Settings says how the settings of the two sides differ. [Observer.CompareTopics] fills in Topics and TopicConfigs, and
// [Observer.CompareSettings] the other facts. A fact that neither has filled in is unknown.
type Settings struct {
	ACLs                                      Fact[ACLDifference]
	Quotas                                    Fact[QuotaDifference]
	Users                                     Fact[UserComparison]
	Topics                                    Fact[Comparison[TopicShape]]
	TopicDefaults, GroupConfigs, TopicConfigs Fact[Comparison[Config]]
	// Brokers is empty unless the caller sets it to the result of [Observer.ReadBrokers].
	Brokers Brokers
}

// CompareSettings compares the ACLs and quotas. If all is true, it also compares the users, the topic defaults and the
// group configs.
func (o *Observer) CompareSettings(ctx context.Context, scope pair.Scope, all bool) (settings Settings, err error) {
	settings.ACLs, err = o.CompareACLs(ctx, scope)
	if err != nil {
		return settings, err
	}
	settings.Quotas, err = o.CompareQuotas(ctx)
	if err != nil || !all {
		return settings, err
	}
	users, err := o.compareUsers(ctx)
	settings.Users, err = factOrFatal(ctx, users, cluster.WithPermissionHint(err, "DESCRIBE on the cluster"))
	if err != nil {
		return settings, err
	}
	settings.TopicDefaults, err = o.compareConfigs(ctx, scope, topicDefaults)
	if err != nil {
		return settings, err
	}
	settings.GroupConfigs, err = o.compareConfigs(ctx, scope, groupConfigs)
	return settings, err
}

// checkingClusterID returns the client with which to list the source's settings. A replica removes from the target
// whatever the source's list omits, so a list from another cluster at the source's address would do harm. A replica's
// client therefore checks that each response is from the cluster that the state names as the source.
func (o *Observer) checkingClusterID(source *cluster.Cluster) *cluster.Cluster {
	if !o.pair.Options.InGateway() {
		return source
	}
	return source.CheckingClusterID(o.pair.State().Claim.SourceClusterID)
}

// Brokers has the configs of each broker of both sides, in which package assess looks for different defaults and limits.
// If a broker's configs cannot be read, its entry has the error.
type Brokers struct{ Source, Target []cluster.BrokerConfigs }

// ReadBrokers reads the named configs from every broker that the metadata of the source and of the target lists.
func (o *Observer) ReadBrokers(ctx context.Context, source, target cluster.Metadata, names []string) (all Brokers, err error) {
	all.Source, err = o.source.DescribeBrokers(ctx, source.Brokers, names)
	if err != nil {
		return all, err
	}
	all.Target, err = o.target.DescribeBrokers(ctx, target.Brokers, names)
	return all, err
}
