package compat_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// observer describes everything that a gateway stores, one fact a line. It uses
// only the Kafka protocol, and leaves out defaults, which a release may change.
type observer struct {
	*client
	lines []string
}

// observe returns the description. It appends records, so it needs a copy of a fixture.
func observe(t *testing.T, s *server) string {
	o := &observer{client: connect(t, s.address())}
	metadata, err := o.admin.Metadata(t.Context())
	require.NoError(t, err)
	o.add("cluster %s", metadata.Cluster)
	metadata.Topics.FilterInternal() // views, which store nothing
	o.shareGroup()                   // These two come first, because their members' sessions are short.
	o.streamsGroup()
	o.transactions()
	for _, topic := range metadata.Topics.Sorted() {
		o.topic(topic)
	}
	o.groups()
	o.dynamicConfigs()
	o.acls()
	o.quotas()
	o.users(s.listener(t, "sasl"))
	o.producers("idempotent")
	o.appends(metadata.Topics)
	return strings.Join(o.lines, "\n") + "\n"
}

func (o *observer) add(format string, args ...any) {
	o.lines = append(o.lines, fmt.Sprintf(format, args...))
}

// sortFrom sorts the lines from an index on, where the protocol defines no order.
func (o *observer) sortFrom(first int) { slices.Sort(o.lines[first:]) }

// show formats bytes. It tells null from empty and abbreviates long values.
func show(b []byte) string {
	switch {
	case b == nil:
		return "null"
	case len(b) > 64:
		return fmt.Sprintf("(%d bytes, SHA-256 %x)", len(b), sha256.Sum256(b))
	}
	return fmt.Sprintf("%+q", b)
}

func showOptional(s *string) string {
	if s == nil {
		return "null"
	}
	return fmt.Sprintf("%+q", *s)
}

func showCode(code int16) string {
	if code == 0 {
		return "NONE"
	}
	return kerr.TypedErrorForCode(code).Message
}

func (o *observer) topic(topic kadm.TopicDetail) {
	require.NoError(o.t, topic.Err)
	o.add("topic %s id=%x partitions=%d", topic.Topic, topic.ID[:], len(topic.Partitions))
	described, err := o.admin.DescribeTopicConfigs(o.t.Context(), topic.Topic)
	require.NoError(o.t, err)
	require.NoError(o.t, described[0].Err)
	first := len(o.lines)
	for _, config := range described[0].Configs {
		if config.Source == kmsg.ConfigSourceDynamicTopicConfig || topicconfig.IggyOnly(config.Key) {
			o.add("  config %s=%s", config.Key, config.MaybeValue())
		}
	}
	o.sortFrom(first)
	for partition := range int32(len(topic.Partitions)) {
		o.partition(topic.Topic, partition)
	}
}

func (o *observer) partition(topic string, partition int32) {
	const latest, earliest, maxTimestamp = -1, -2, -3
	start := o.listOffset(topic, partition, earliest).Offset
	o.add("  partition %d start=%d end=%d", partition, start, o.listOffset(topic, partition, latest).Offset)
	records := o.fetch(topic, partition, start)
	for i, r := range records {
		var headers []string
		for _, h := range r.Headers {
			headers = append(headers, h.Key+"="+show(h.Value))
		}
		o.add("    record %d time=%d time-type=%d codec=%d producer=%d/%d key=%s value=%s headers=%v", r.Offset, r.Timestamp.UnixMilli(),
			r.Attrs.TimestampType(), r.Attrs.CompressionType(), r.ProducerID, r.ProducerEpoch, show(r.Key), show(r.Value), headers)
		if r.LeaderEpoch != 0 {
			o.add("      leader-epoch=%d", r.LeaderEpoch)
		}
		require.Len(o.t, o.fetch(topic, partition, r.Offset), len(records)-i, "fetch from %s/%d offset %d", topic, partition, r.Offset)
	}
	if committed := o.fetchAt(kgo.ReadCommitted(), topic, partition, start); len(committed) != len(records) {
		for _, r := range committed {
			o.add("    read_committed %d", r.Offset)
		}
	}
	for _, timestamp := range []int64{maxTimestamp, recordtest.Time + 1500, recordtest.Time + 3500, futureMs} {
		found := o.listOffset(topic, partition, timestamp)
		o.add("    list-offsets %d: offset=%d time=%d", timestamp, found.Offset, found.Timestamp)
	}
}

func (o *observer) listOffset(topic string, partition int32, timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	found := call[*kmsg.ListOffsetsResponse](o.client, &kmsg.ListOffsetsRequest{
		Version: 7, ReplicaID: -1,
		Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: timestamp}},
		}},
	}).Topics[0].Partitions[0]
	o.requireNoError(found.ErrorCode)
	return found
}

func (o *observer) groups() {
	listed, err := o.admin.ListGroups(o.t.Context())
	require.NoError(o.t, err)
	for _, name := range listed.Groups() {
		if name == shareGroup || name == streamsGroup {
			continue
		}
		if !o.consumerGroup(name) {
			o.classicGroup(name)
		}
		offsets, err := o.admin.FetchOffsets(o.t.Context(), name)
		require.NoError(o.t, err)
		require.NoError(o.t, offsets.Error())
		for _, c := range offsets.Sorted() {
			o.add("  committed %s/%d offset=%d epoch=%d metadata=%+q", c.Topic, c.Partition, c.At, c.LeaderEpoch, c.Metadata)
		}
	}
}

func (o *observer) classicGroup(name string) {
	group := call[*kmsg.DescribeGroupsResponse](o.client, &kmsg.DescribeGroupsRequest{Version: 5, Groups: []string{name}}).Groups[0]
	o.requireNoError(group.ErrorCode)
	o.add("group %s state=%s type=%q protocol=%q", name, group.State, group.ProtocolType, group.Protocol)
	for _, m := range group.Members {
		o.add("  member %s instance=%s client=%s host=%s metadata=%x assignment=%x",
			m.MemberID, showOptional(m.InstanceID), m.ClientID, m.ClientHost, m.ProtocolMetadata, m.MemberAssignment)
		for generation := range int32(3) {
			o.add("    heartbeat in generation %d: %s", generation, showCode(call[*kmsg.HeartbeatResponse](o.client, &kmsg.HeartbeatRequest{
				Version: 3, Group: name, Generation: generation, MemberID: m.MemberID, InstanceID: m.InstanceID,
			}).ErrorCode))
		}
	}
}

func (o *observer) acls() {
	response := call[*kmsg.DescribeACLsResponse](o.client, &kmsg.DescribeACLsRequest{
		Version: 2, ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	})
	o.requireNoError(response.ErrorCode)
	defer o.sortFrom(len(o.lines))
	for _, r := range response.Resources {
		for _, acl := range r.ACLs {
			o.add("acl %s %s %s: %s %s from %s %s", r.ResourceType, r.ResourcePatternType, r.ResourceName, acl.PermissionType, acl.Principal, acl.Host, acl.Operation)
		}
	}
}

func (o *observer) quotas() {
	quotas, err := o.admin.DescribeClientQuotas(o.t.Context(), false, nil)
	require.NoError(o.t, err)
	defer o.sortFrom(len(o.lines))
	for _, quota := range quotas {
		var entity []string
		for _, part := range quota.Entity {
			entity = append(entity, part.Type+"="+showOptional(part.Name))
		}
		slices.Sort(entity)
		for _, v := range quota.Values {
			o.add("quota %v %s=%.1f", entity, v.Key, v.Value)
		}
	}
}

// users authenticates with every credential and lists the topics that the ACLs let it see.
func (o *observer) users(saslAddress string) {
	users, err := o.admin.DescribeUserSCRAMs(o.t.Context())
	require.NoError(o.t, err)
	require.NoError(o.t, users.Error())
	defer o.sortFrom(len(o.lines))
	for _, user := range users {
		auth := scram.Auth{User: user.User, Pass: password}
		mechanisms := map[kadm.ScramMechanism]sasl.Mechanism{kadm.ScramSha256: auth.AsSha256Mechanism(), kadm.ScramSha512: auth.AsSha512Mechanism()}
		for _, credential := range user.CredInfos {
			topics, err := kadm.NewClient(newKafkaClient(o.t, saslAddress, kgo.SASL(mechanisms[credential.Mechanism]))).ListTopics(o.t.Context())
			require.NoError(o.t, err, "authenticate as %s", user.User)
			o.add("user %s %s iterations=%d sees=%v", user.User, credential.Mechanism, credential.Iterations, topics.Names())
		}
	}
}

// producers lets every idempotent producer of a topic go on where it stopped.
func (o *observer) producers(topic string) {
	described := call[*kmsg.DescribeProducersResponse](o.client, &kmsg.DescribeProducersRequest{
		Topics: []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{0}}},
	}).Topics[0].Partitions[0]
	o.requireNoError(described.ErrorCode)
	newID := o.newProducerID()
	for _, p := range described.ActiveProducers {
		require.NotEqual(o.t, p.ProducerID, newID, "a producer ID was handed out twice")
		o.add("producer %d epoch=%d last-sequence=%d", p.ProducerID, p.ProducerEpoch, p.LastSequence)
		send := func(what string, epoch, sequence int32) {
			response := o.tryProduce(topic, 0, idempotentBatch(p.ProducerID, int16(epoch), sequence))
			o.add("  %s: %s offset=%d", what, showCode(response.ErrorCode), response.BaseOffset)
		}
		send("retry of the first batch", p.ProducerEpoch, 0)
		send("retry of the last batch", p.ProducerEpoch, p.LastSequence-1)
		send("sequence gap", p.ProducerEpoch, p.LastSequence+5)
		if p.ProducerEpoch > 0 {
			send("old epoch", p.ProducerEpoch-1, 2)
		}
		send("next batch", p.ProducerEpoch, p.LastSequence+1)
	}
}

// appends shows that every partition accepts records and continues its offsets.
func (o *observer) appends(topics kadm.TopicDetails) {
	for _, topic := range topics.Sorted() {
		for partition := range int32(len(topic.Partitions)) {
			response := o.tryProduce(topic.Topic, partition, recordtest.New(recordtest.Record{Key: []byte("new"), Value: []byte("appended")}))
			o.requireNoError(response.ErrorCode)
			records := o.fetch(topic.Topic, partition, response.BaseOffset)
			require.Len(o.t, records, 1)
			o.add("append %s/%d offset=%d value=%s", topic.Topic, partition, records[0].Offset, show(records[0].Value))
		}
	}
}
