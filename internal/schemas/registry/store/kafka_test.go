package store_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/schemas/registry/catalog"
	"github.com/iggykafka/gateway/internal/schemas/registry/store"
)

// fakeBroker has the offsets 3 to 7 of the topic. Instead of batches, a Fetch response names what was requested.
type fakeBroker struct {
	topicCode, offsetsCode, fetchCode, partitionCode int16
	hangsUpOnFetch                                   bool
}

func (b fakeBroker) log(t *testing.T) store.Kafka {
	client, err := kgo.NewClient(kgo.RequestRetries(0), kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go b.serve(far)
		return near, nil
	}))
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return store.Kafka{Client: client}
}

func (b fakeBroker) serve(conn net.Conn) {
	defer conn.Close()
	var size uint32
	for binary.Read(conn, binary.BigEndian, &size) == nil {
		frame := kbin.Reader{Src: make([]byte, size)}
		if _, err := io.ReadFull(conn, frame.Src); err != nil {
			return
		}
		request := kmsg.RequestForKey(frame.Int16())
		request.SetVersion(frame.Int16())
		header := kbin.AppendInt32(nil, frame.Int32())
		frame.NullableString() // the client ID
		kmsg.SkipTags(&frame)  // all versions in use are flexible
		if request.ReadFrom(frame.Src) != nil || b.hangsUpOnFetch && request.Key() == kmsg.Fetch.Int16() {
			return
		}
		if request.Key() != kmsg.ApiVersions.Int16() {
			header = append(header, 0)
		}
		_, _ = conn.Write(kbin.AppendBytes(nil, b.respond(request).AppendTo(header)))
	}
}

func (b fakeBroker) respond(request kmsg.Request) kmsg.Response {
	response := request.ResponseKind()
	switch r := response.(type) {
	case *kmsg.ApiVersionsResponse:
		for key, version := range map[kmsg.Key]int16{kmsg.Produce: 9, kmsg.Fetch: 12, kmsg.ListOffsets: 7, kmsg.Metadata: 12, kmsg.ApiVersions: 3} {
			r.ApiKeys = append(r.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: version})
		}
	case *kmsg.MetadataResponse:
		r.Brokers = []kmsg.MetadataResponseBroker{{Host: "broker.invalid", Port: 1}}
		r.Topics = []kmsg.MetadataResponseTopic{{
			Topic: new(store.TopicName), TopicID: uuid.Max, ErrorCode: b.topicCode, Partitions: []kmsg.MetadataResponseTopicPartition{{}},
		}}
	case *kmsg.ListOffsetsResponse:
		partition := kmsg.ListOffsetsResponseTopicPartition{ErrorCode: b.offsetsCode, Offset: 3}
		if request.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp == -1 {
			partition.Offset = 8
		}
		r.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: store.TopicName, Partitions: []kmsg.ListOffsetsResponseTopicPartition{partition}}}
	case *kmsg.FetchResponse:
		r.ErrorCode = b.fetchCode
		if b.fetchCode == 0 {
			wanted := request.(*kmsg.FetchRequest).Topics[0]
			echo := fmt.Append(nil, wanted.Topic, " at ", wanted.Partitions[0].FetchOffset)
			r.Topics = []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{{ErrorCode: b.partitionCode, RecordBatches: echo}}}}
		}
	}
	return response
}

func TestKafkaLog(t *testing.T) {
	log := fakeBroker{}.log(t)
	at, err := log.Extent(t.Context())
	require.NoError(t, err)
	require.Equal(t, store.Extent{Topic: backend.Topic{ID: uuid.Max}, Bounds: backend.Bounds{Start: 3, End: 8}}, at)
	batches, err := log.Read(t.Context(), at.ID, 5)
	require.NoError(t, err)
	require.Equal(t, "_schemas at 5", string(batches))

	at, err = fakeBroker{topicCode: kerr.UnknownTopicOrPartition.Code}.log(t).Extent(t.Context())
	require.NoError(t, err)
	require.Zero(t, at)
}

func TestKafkaErrorIsNoEmptyLog(t *testing.T) {
	requireUnreadable := func(err error) {
		t.Helper()
		var refusal *catalog.Error
		require.ErrorAs(t, err, &refusal)
		require.Equal(t, catalog.UnreadableTopic, refusal.Code)
	}
	denied := kerr.TopicAuthorizationFailed.Code
	for _, b := range []fakeBroker{{topicCode: denied}, {offsetsCode: denied}} {
		_, err := b.log(t).Extent(t.Context())
		requireUnreadable(err)
	}
	for _, b := range []fakeBroker{{topicCode: denied}, {fetchCode: denied}, {partitionCode: denied}, {hangsUpOnFetch: true}} {
		_, err := b.log(t).Read(t.Context(), uuid.Max, 3)
		requireUnreadable(err)
	}
	_, err := fakeBroker{partitionCode: kerr.NotLeaderForPartition.Code}.log(t).Read(t.Context(), uuid.Max, 3)
	require.ErrorIs(t, err, backend.ErrUnavailable)
}
