package failover

import (
	"fmt"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerGroup uses the consumer group protocol.
const consumerGroup = "shipping"

func consumerID(version int32) string { return fmt.Sprint("consumer-", version) }

// replaceConsumer gives the partition to the version's member.
func (s *state) replaceConsumer(client *kgo.Client, version int32) {
	if version > 0 {
		s.heartbeat(client, consumerID(version-1), -1, nil)
	}
	joined := s.heartbeat(client, consumerID(version), 0, nil)
	require.Equal(s.t, []int32{0}, assigned(joined))
	s.consumerEpoch = joined.MemberEpoch
}

// checkConsumer finds the version's member with its epoch, its partition and its group's configs.
func (s *state) checkConsumer(client *kgo.Client, version int32) {
	t := s.t
	waiting := s.heartbeat(client, "newcomer", 0, nil)
	require.Empty(t, assigned(waiting), "the partition still has its owner")
	require.Greater(t, waiting.MemberEpoch, s.consumerEpoch)
	s.heartbeat(client, "newcomer", -1, nil)

	owned := []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: s.describe(client).ID, Partitions: []int32{0}}}
	alive := s.heartbeat(client, consumerID(version), s.consumerEpoch, owned)
	require.Equal(t, []int32{0}, assigned(alive))
	require.Equal(t, 10_000+version, alive.HeartbeatIntervalMillis)
}

func (s *state) heartbeat(client *kgo.Client, member string, epoch int32, owned []kmsg.ConsumerGroupHeartbeatRequestTopic) *kmsg.ConsumerGroupHeartbeatResponse {
	request := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	request.Group, request.MemberID, request.MemberEpoch = consumerGroup, member, epoch
	request.RebalanceTimeoutMillis, request.SubscribedTopicNames = 600_000, []string{stateTopic}
	request.Topics = append([]kmsg.ConsumerGroupHeartbeatRequestTopic{}, owned...)
	response, err := request.RequestWith(s.ctx, client.SeedBrokers()[0])
	require.NoError(s.t, err)
	require.NoError(s.t, kerr.ErrorForCode(response.ErrorCode))
	return response
}

func assigned(response *kmsg.ConsumerGroupHeartbeatResponse) (partitions []int32) {
	if response.Assignment != nil {
		for _, topic := range response.Assignment.Topics {
			partitions = append(partitions, topic.Partitions...)
		}
	}
	return partitions
}

type dynamicConfig struct {
	kind                  kmsg.ConfigResourceType
	resource, name, value string
	source                kmsg.ConfigSource
}

func dynamicConfigs(version int32) []dynamicConfig {
	return []dynamicConfig{
		{kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", fmt.Sprint(86_400_000 + version), kmsg.ConfigSourceDynamicDefaultBrokerConfig},
		{kmsg.ConfigResourceTypeGroupConfig, consumerGroup, "consumer.heartbeat.interval.ms", fmt.Sprint(10_000 + version), kmsg.ConfigSourceGroupConfig},
		{kmsg.ConfigResourceTypeClientMetrics, "subscription", "interval.ms", fmt.Sprint(60_000 + version), kmsg.ConfigSourceClientMetricsConfig},
	}
}

func (s *state) writeDynamicConfigs(client *kgo.Client, version int32) {
	for _, c := range dynamicConfigs(version) {
		request := kmsg.NewPtrIncrementalAlterConfigsRequest()
		request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: c.kind, ResourceName: c.resource,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: c.name, Value: &c.value}},
		}}
		response, err := request.RequestWith(s.ctx, client.SeedBrokers()[0])
		require.NoError(s.t, err)
		require.NoError(s.t, kerr.ErrorForCode(response.Resources[0].ErrorCode), c.name)
	}
}

func (s *state) checkDynamicConfigs(client *kgo.Client, version int32) {
	configs := dynamicConfigs(version)
	inherited := dynamicConfig{kmsg.ConfigResourceTypeTopic, stateTopic, "retention.ms", configs[0].value, configs[0].source}
	for _, c := range append(configs, inherited) {
		request := kmsg.NewPtrDescribeConfigsRequest()
		request.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: c.kind, ResourceName: c.resource, ConfigNames: []string{c.name}}}
		response, err := request.RequestWith(s.ctx, client.SeedBrokers()[0])
		require.NoError(s.t, err)
		found := response.Resources[0].Configs
		require.Len(s.t, found, 1, c.name)
		require.Equal(s.t, c.value, *found[0].Value, c.name)
		require.Equal(s.t, c.source, found[0].Source, c.name)
	}
}
