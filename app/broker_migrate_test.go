package app

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// A migration's plan has its own table of the keys behind Kafka's broker configs.
func TestPlanNamesTheKeyBehindEachBrokerConfig(t *testing.T) {
	catalog, err := topicconfig.NewCatalog(nil)
	require.NoError(t, err)
	view := brokerConfigs(DefaultConfig(), func(string) bool { return false })
	target := maps.Clone(view.Values)
	for _, e := range catalog.BrokerEntries() {
		target[e.Name] = e.Value
	}
	source := cluster.Configs{}
	for _, name := range assess.BrokerConfigNames() {
		source[name] = "7777777"
	}
	differences := assess.CompareBrokers(observe.Brokers{
		Source: []cluster.BrokerConfigs{{Description: cluster.Description{Effective: source}}},
		Target: []cluster.BrokerConfigs{{Description: cluster.Description{Effective: target}}},
	})
	require.True(t, slices.ContainsFunc(differences, func(d assess.BrokerDifference) bool { return d.Name == "num.partitions" }))
	for _, d := range differences {
		want := " with " + view.keys[d.Name] + ": 7777777"
		if _, dynamic := catalog.LookupBroker(d.Name); dynamic {
			want = " --set " + d.Name + "=7777777"
		}
		require.Contains(t, d.Message, want)
	}
}
