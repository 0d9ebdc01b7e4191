package assess

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// brokerWith returns a gateway on which every config is 10, but for some of the form name=value. A name alone removes one.
func brokerWith(configs string) []cluster.BrokerConfigs {
	all := cluster.Configs{}
	for _, c := range brokerConfigs {
		all[c.name] = "10"
	}
	for config := range strings.FieldsSeq(configs) {
		name, value, set := strings.Cut(config, "=")
		all[name] = value
		if !set {
			delete(all, name)
		}
	}
	return []cluster.BrokerConfigs{{ID: 1, Description: cluster.Description{Effective: all}}}
}

func TestBrokerDifferences(t *testing.T) {
	for _, c := range []struct {
		source, target, want string
		deletes              bool
	}{
		{"", "", "", false},
		{"log.retention.ms log.retention.hours=-1", "", "Terraform.*--set log.retention.ms=-1$", true},
		{"log.retention.ms log.retention.minutes=2 log.retention.hours=1", "log.retention.ms=120000", "", false},
		{"log.retention.hours=1", "log.retention.ms=-1", "other topics, so check.*--set log.retention.ms=10$", false},
		{"log.retention.bytes=-2", "log.retention.bytes=-1", "", false},
		{"log.retention.bytes=11", "", "--set log.retention.bytes=11$", true},
		{"log.cleanup.policy=delete,compact", "log.cleanup.policy=compact,delete", "", false},
		{"log.cleanup.policy=compact", "log.cleanup.policy=delete", "--set log.cleanup.policy=compact$", true},
		{"log.cleanup.policy=delete,compact", "log.cleanup.policy=delete", "=compact,delete$", false},
		{"log.cleanup.policy=", "log.cleanup.policy=delete", "is empty on the source", true},
		{"log.message.timestamp.type=LogAppendTime", "log.message.timestamp.type=CreateTime", "=LogAppendTime$", true},
		{timestampAfter + " " + timestampDifference + "=99", "", "after.max.ms=99$", false},
		{"delete.topic.enable=false", "delete.topic.enable=true", "topics.delete_enable: false$", true},
		{"num.partitions=6", "", "topics.default_partitions: 6$", false},
		{"num.partitions=6", "num.network.threads=3", "server.properties: num.partitions=6$", false},
		{"group.max.size=5 group.consumer.max.size=20", "", "groups.max_members: 20$", false},
		{"group.max.size=20 group.consumer.max.size=20", "", "^group.max.size .*groups.max_members: 20$", false},
		{"group.max.size=20 group.consumer.max.size=100", "", "groups.max_members: 100$", false},
		{"group.max.size=100 group.consumer.max.size=20", "", "groups.max_members: 100$", false},
		{"group.max.size=20 group.consumer.max.size=30", "num.network.threads=3 group.consumer.max.size=30", "server.properties: group.max.size=20$", false},
		{"socket.request.max.bytes=104857600", "", "max_frame_size: 104857600$", false},
		{"socket.request.max.bytes=524288000", "", "max_frame_size: 524288000 and a memory_budget of at least", false},
		{"", "offsets.retention.minutes=2147483647", "groups.offsets_retention: 10m and groups.coordinator: durable$", false},
		{"offsets.retention.minutes=2147483647", "", "groups.offsets_retention: 52560000m$", false},
		{"offsets.retention.minutes=2147483647", "offsets.retention.minutes=52560000", "", false},
		{"group.consumer.max.size", "", "", false},
		{"num.partitions group.max.size", "", "unknown.*the source does not report them: num.partitions, group.max.size$", false},
		{"", "log.retention.ms", "unknown.*the target does not report them: log.retention.ms$", true},
	} {
		found := CompareBrokers(observe.Brokers{Source: brokerWith(c.source), Target: brokerWith(c.target)})
		if c.want == "" {
			require.Empty(t, found, "%+v", c)
			continue
		}
		require.Len(t, found, 1, "%+v", c)
		require.Regexp(t, c.want, found[0].Message)
		require.Equal(t, c.deletes, found[0].Deletes, "%+v", c)
	}
}

func TestEachBrokerIsCompared(t *testing.T) {
	source := slices.Concat(brokerWith(""), brokerWith("log.retention.ms=-1"), make([]cluster.BrokerConfigs, 1))
	source[1].ID, source[2].Err = 2, errors.New("offline")
	target := brokerWith("")
	target[0].Overrides = cluster.Configs{retentionMillis: "10"}
	found := CompareBrokers(observe.Brokers{Source: source, Target: target})
	require.Len(t, found, 2)
	require.Regexp(t, "unknown.*offline", found[0].Message)
	require.True(t, found[0].Deletes)
	require.Regexp(t, "-1 on the source's broker 2 and 10 on the target,.*--broker 1 --set", found[1].Message)
}

func TestOnlyADeletingDefaultRaisesTheAlert(t *testing.T) {
	s := observe.Settings{Brokers: observe.Brokers{Source: brokerWith("log.retention.ms=-1 num.partitions=6"), Target: brokerWith("")}}
	found := Reconcile(s, SettingRules{State: &state.State{}}).Differences
	require.Len(t, found, 2)
	require.Equal(t, []Kind{Differs, Notice}, []Kind{found[0].Kind, found[1].Kind})
}
