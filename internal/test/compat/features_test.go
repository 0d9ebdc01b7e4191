package compat_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record/recordtest"
)

// This file stores and observes what the first release does not have: transactions,
// groups with the consumer protocol, and configs other than those of topics. The
// observations add no line for a fixture without them.

// newTransactionalClient returns a producer for one topic.
func newTransactionalClient(t *testing.T, address, id, topic string, opts ...kgo.Opt) *kgo.Client {
	return newKafkaClient(t, address, append(opts, kgo.TransactionalID(id), kgo.DefaultProduceTopic(topic))...)
}

// createTransactionTopic creates a topic for begin.
func (c *client) createTransactionTopic(name string) {
	c.createTopic(name, 1, map[string]string{"message.timestamp.after.max.ms": centuryMs})
}

// begin starts a transaction and writes one record in it. The record is dated later than
// the markers that recovery writes, whose times differ in every run.
func (c *client) begin(producer *kgo.Client, value string) {
	require.NoError(c.t, producer.BeginTransaction())
	record := &kgo.Record{Value: []byte(value), Timestamp: time.UnixMilli(futureMs)}
	require.NoError(c.t, producer.ProduceSync(c.t.Context(), record).FirstErr())
}

// populateTransactions interleaves committed and aborted transactions with plain records.
func (c *client) populateTransactions(address string) {
	first := newTransactionalClient(c.t, address, "first", "transactions")
	second := newTransactionalClient(c.t, address, "second", "transactions")
	c.begin(first, "aborted")
	c.begin(second, "committed")
	c.produce("transactions", 0, recordtest.Values("plain"))
	require.NoError(c.t, first.EndTransaction(c.t.Context(), kgo.TryAbort))
	c.begin(first, "committed after an abort")
	require.NoError(c.t, second.EndTransaction(c.t.Context(), kgo.TryCommit))
	require.NoError(c.t, first.EndTransaction(c.t.Context(), kgo.TryCommit))
}

// populateOpenTransaction leaves a transaction that times out before the fixture is opened.
func (c *client) populateOpenTransaction(address string) {
	c.createTransactionTopic("open-transaction")
	c.begin(newTransactionalClient(c.t, address, "open", "open-transaction", kgo.TransactionTimeout(5*time.Second)), "undecided")
}

// populateConsumerGroups leaves one group in a rebalance, and one empty.
func (c *client) populateConsumerGroups() {
	heartbeat := func(group, member string, epoch int32, change func(*kmsg.ConsumerGroupHeartbeatRequest)) {
		request := &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: group, MemberID: member, MemberEpoch: epoch, RebalanceTimeoutMillis: 3_600_000,
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		change(request)
		c.requireNoError(call[*kmsg.ConsumerGroupHeartbeatResponse](c, request).ErrorCode)
	}
	byName := func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.SubscribedTopicNames = []string{"records"} }
	heartbeat("reconciling", "a", 0, byName)
	heartbeat("reconciling", "b", 0, func(r *kmsg.ConsumerGroupHeartbeatRequest) {
		r.InstanceID, r.SubscribedTopicRegex = new("instance-b"), new("rec.*")
	})
	c.commit("left", kadm.Offset{Topic: "records", At: 3, LeaderEpoch: -1})
	heartbeat("left", "c", 0, byName)
	heartbeat("left", "c", -1, func(*kmsg.ConsumerGroupHeartbeatRequest) {})
}

// dynamicConfigs has one config for each kind of resource other than topics.
var dynamicConfigs = []struct {
	kind             kmsg.ConfigResourceType
	resource, config string
	value            string
}{
	{kmsg.ConfigResourceTypeBroker, "", "message.max.bytes", "2000000"},
	{kmsg.ConfigResourceTypeGroupConfig, "configured", "consumer.heartbeat.interval.ms", "6000"},
	{kmsg.ConfigResourceTypeClientMetrics, "subscription", "metrics", "org.apache.kafka.producer."},
}

func (c *client) populateDynamicConfigs() {
	for _, d := range dynamicConfigs {
		c.setConfig(d.kind, d.resource, d.config, d.value)
	}
}

func (c *client) setConfig(kind kmsg.ConfigResourceType, resource, config, value string) {
	c.requireNoError(call[*kmsg.IncrementalAlterConfigsResponse](c, &kmsg.IncrementalAlterConfigsRequest{
		Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kind, ResourceName: resource,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: config, Value: &value}},
		}},
	}).Resources[0].ErrorCode)
}

func (o *observer) dynamicConfigs() {
	for _, d := range dynamicConfigs {
		described := call[*kmsg.DescribeConfigsResponse](o.client, &kmsg.DescribeConfigsRequest{
			Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: d.kind, ResourceName: d.resource, ConfigNames: []string{d.config}}},
		})
		for _, config := range described.Resources[0].Configs {
			if config.Source != kmsg.ConfigSourceDefaultConfig && config.Source != kmsg.ConfigSourceStaticBrokerConfig {
				o.add("config of %s %q: %s=%s", d.kind, d.resource, config.Name, showOptional(config.Value))
			}
		}
	}
}

// transactions waits until the gateway has ended every open transaction, and describes all.
func (o *observer) transactions() {
	for { // the connection's deadline bounds the loop
		listed := call[*kmsg.ListTransactionsResponse](o.client, &kmsg.ListTransactionsRequest{})
		o.requireNoError(listed.ErrorCode)
		open := slices.ContainsFunc(listed.TransactionStates, func(s kmsg.ListTransactionsResponseTransactionState) bool {
			return !slices.Contains([]string{"Empty", "CompleteCommit", "CompleteAbort"}, s.TransactionState)
		})
		if open {
			time.Sleep(50 * time.Millisecond)
			continue
		}
		defer o.sortFrom(len(o.lines))
		for _, s := range listed.TransactionStates {
			described := call[*kmsg.DescribeTransactionsResponse](o.client, &kmsg.DescribeTransactionsRequest{
				TransactionalIDs: []string{s.TransactionalID},
			}).TransactionStates[0]
			o.add("transaction %s state=%s producer=%d/%d timeout=%d",
				s.TransactionalID, described.State, described.ProducerID, described.ProducerEpoch, described.TimeoutMillis)
		}
		return
	}
}

// consumerGroup describes a group if it uses the consumer protocol.
func (o *observer) consumerGroup(name string) (found bool) {
	if !o.hasGroup("consumer", name) {
		return false
	}
	group := call[*kmsg.ConsumerGroupDescribeResponse](o.client, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{name}}).Groups[0]
	o.requireNoError(group.ErrorCode)
	o.add("consumer group %s state=%s epoch=%d assignment-epoch=%d assignor=%s", name, group.State, group.Epoch, group.AssignmentEpoch, group.AssignorName)
	show := func(a kmsg.Assignment) (topics []string) {
		for _, t := range a.TopicPartitions {
			topics = append(topics, fmt.Sprint(t.Topic, slices.Sorted(slices.Values(t.Partitions))))
		}
		return topics
	}
	defer o.sortFrom(len(o.lines))
	for _, m := range group.Members {
		o.add("  member %s instance=%s epoch=%d topics=%v regex=%s assignment=%v target=%v", m.MemberID, showOptional(m.InstanceID),
			m.MemberEpoch, m.SubscribedTopics, showOptional(m.SubscribedTopicRegex), show(m.Assignment), show(m.TargetAssignment))
	}
	return true
}
