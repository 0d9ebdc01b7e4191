package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/protocol"
	"github.com/iggykafka/gateway/internal/schemas/registry/catalog"
)

// Kafka is a Log that reads the topic through a Kafka client, for commands that run outside the gateway.
type Kafka struct{ Client *kgo.Client }

func (k Kafka) describe(ctx context.Context) (kadm.TopicDetail, error) {
	metadata, err := kadm.NewClient(k.Client).Metadata(ctx, TopicName)
	topic := metadata.Topics[TopicName]
	return topic, cmp.Or(err, topic.Err, topic.Partitions[0].Err)
}

// Extent implements Log.
func (k Kafka) Extent(ctx context.Context) (at Extent, err error) {
	topic, err := k.describe(ctx)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return at, nil
	}
	at.ID = uuid.UUID(topic.ID)
	if err != nil {
		return at, asBackendError(err)
	}
	admin := kadm.NewClient(k.Client)
	starts, startErr := admin.ListStartOffsets(ctx, TopicName)
	ends, endErr := admin.ListEndOffsets(ctx, TopicName)
	at.Start, at.End = starts[TopicName][0].Offset, ends[TopicName][0].Offset
	return at, asBackendError(cmp.Or(startErr, endErr, starts.Error(), ends.Error()))
}

// Read implements Log.
func (k Kafka) Read(ctx context.Context, id uuid.UUID, offset int64) ([]byte, error) {
	topic, err := k.describe(ctx)
	if err != nil {
		return nil, asBackendError(err)
	}
	partition, request := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
	partition.FetchOffset, partition.PartitionMaxBytes = offset, readBytes
	request.Topics = []kmsg.FetchRequestTopic{{Topic: TopicName, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	protocol.FailAtUnreadable(request)
	response, err := request.RequestWith(ctx, k.Client.Broker(int(topic.Partitions[0].Leader)))
	if err != nil {
		return nil, asBackendError(err)
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			return p.RecordBatches, asBackendError(kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return nil, asBackendError(kerr.ErrorForCode(response.ErrorCode))
}

// asBackendError translates an error of the client. A retriable one becomes backend.ErrUnavailable, which the store
// retries. Any other becomes an error response of the API.
func asBackendError(err error) error {
	switch {
	case err == nil:
		return nil
	case kerr.IsRetriable(err):
		return fmt.Errorf("%w: %w", backend.ErrUnavailable, err)
	}
	return catalog.Errorf(catalog.UnreadableTopic, "The topic %s cannot be read: %v", TopicName, err)
}
