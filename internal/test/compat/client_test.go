package compat_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/rawclient"
)

// client talks to one gateway: through kadm, and with single requests where a
// client library would retry or hide details.
type client struct {
	t     *testing.T
	admin *kadm.Client
	conn  *rawclient.Conn
}

func connect(t *testing.T, address string) *client {
	t.Helper()
	conn, err := rawclient.Dial(address, "fixture")
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(timeout)))
	return &client{t: t, admin: kadm.NewClient(newKafkaClient(t, address)), conn: conn}
}

func newKafkaClient(t *testing.T, address string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(address), kgo.MetadataMinAge(10*time.Millisecond), kgo.DisableClientMetrics())...)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// call sends one request and returns its response.
func call[Response kmsg.Response](c *client, request kmsg.Request) Response {
	c.t.Helper()
	response, err := c.conn.Call(request)
	require.NoError(c.t, err)
	return response.(Response)
}

func (c *client) requireNoError(code int16) {
	c.t.Helper()
	require.NoError(c.t, kerr.ErrorForCode(code))
}

// tryProduce sends a batch once and returns the partition's response.
func (c *client) tryProduce(topic string, partition int32, batch recordtest.Batch) kmsg.ProduceResponseTopicPartition {
	c.t.Helper()
	return call[*kmsg.ProduceResponse](c, &kmsg.ProduceRequest{
		Version: 9, Acks: -1, TimeoutMillis: int32(timeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{
			Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch.Bytes()}},
		}},
	}).Topics[0].Partitions[0]
}

func (c *client) produce(topic string, partition int32, batches ...recordtest.Batch) {
	c.t.Helper()
	for _, batch := range batches {
		c.requireNoError(c.tryProduce(topic, partition, batch).ErrorCode)
	}
}

// fetch returns a partition's records from an offset to the end of the log.
func (c *client) fetch(topic string, partition int32, offset int64) []*kgo.Record {
	c.t.Helper()
	return c.fetchAt(kgo.ReadUncommitted(), topic, partition, offset)
}

// fetchAt is fetch with an isolation level. No transaction may be open.
func (c *client) fetchAt(isolation kgo.IsolationLevel, topic string, partition int32, offset int64) (records []*kgo.Record) {
	c.t.Helper()
	for {
		wanted := kmsg.NewFetchRequestTopicPartition()
		wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = partition, offset, 1<<20
		request := kmsg.NewPtrFetchRequest()
		request.Version = 12
		if isolation == kgo.ReadCommitted() {
			request.IsolationLevel = 1
		}
		request.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
		response := &call[*kmsg.FetchResponse](c, request).Topics[0].Partitions[0]
		response.RecordBatches = bytes.Clone(response.RecordBatches) // the connection reuses its buffer
		fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Topic: topic, Partition: partition, Offset: offset, IsolationLevel: isolation},
			response, kgo.DefaultDecompressor(), nil)
		require.NoError(c.t, fetched.Err)
		records = append(records, fetched.Records...)
		if next >= response.HighWatermark {
			return records
		}
		require.Greater(c.t, next, offset, "fetching %s/%d makes no progress", topic, partition)
		offset = next
	}
}

func (c *client) newProducerID() int64 {
	c.t.Helper()
	response := call[*kmsg.InitProducerIDResponse](c, &kmsg.InitProducerIDRequest{Version: 1})
	c.requireNoError(response.ErrorCode)
	return response.ProducerID
}

// createTopic creates a topic whose records never expire, unless configs say so.
func (c *client) createTopic(name string, partitions int32, configs map[string]string) {
	c.t.Helper()
	all := map[string]*string{"retention.ms": new("-1")}
	for key, value := range configs {
		all[key] = &value
	}
	_, err := c.admin.CreateTopic(c.t.Context(), partitions, 1, all, name)
	require.NoError(c.t, err)
}

// commit commits an offset from outside the group.
func (c *client) commit(group string, offset kadm.Offset) {
	c.t.Helper()
	require.NoError(c.t, c.admin.CommitAllOffsets(c.t.Context(), group, kadm.OffsetsList{offset}.Offsets()))
}

// join makes a new member the only member of a group, in generation 1, and
// assigns it partition 0 of a topic. It returns the member ID.
func (c *client) join(group string, instance *string, topic string) string {
	c.t.Helper()
	const longestSession = int32(30 * time.Minute / time.Millisecond)
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{topic}, UserData: []byte("subscription")}
	request := &kmsg.JoinGroupRequest{
		Version: 5, Group: group, InstanceID: instance, ProtocolType: "consumer",
		SessionTimeoutMillis: longestSession, RebalanceTimeoutMillis: longestSession,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}
	joined := call[*kmsg.JoinGroupResponse](c, request)
	if joined.ErrorCode == kerr.MemberIDRequired.Code {
		request.MemberID = joined.MemberID
		joined = call[*kmsg.JoinGroupResponse](c, request)
	}
	c.requireNoError(joined.ErrorCode)
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: topic, Partitions: []int32{0}}}}
	c.requireNoError(call[*kmsg.SyncGroupResponse](c, &kmsg.SyncGroupRequest{
		Version: 3, Group: group, Generation: joined.Generation, MemberID: joined.MemberID, InstanceID: instance,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: assignment.AppendTo(nil)}},
	}).ErrorCode)
	return joined.MemberID
}
