package history

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record/recordtest"
)

// Action is one round of a client that checks responses against a model of its own. It returns an
// Anomaly to fail the test. Any other error is taken for the effect of a fault, and only means
// that the client has made no progress. So a condition that must hold soon is an ordinary error.
//
// The franz-go client repeats no request. One that fails may still take effect, even much later.
type Action func(context.Context, *kgo.Client) error

// Repeat starts a client that calls an action until the workload stops. It rests twice as long
// as other clients.
func (w *Workload) Repeat(name string, action Action) {
	w.run(name, func(ctx context.Context) {
		for n := 0; ctx.Err() == nil; n++ {
			// A new client follows each error, because franz-go keeps stale leaders and coordinators.
			client := w.newClient(kgo.RequestRetries(0), kgo.SeedBrokers(w.config.Brokers[n%len(w.config.Brokers)]))
			for w.recorder.rest(ctx, 2*max(longPause, w.config.Pause)) && w.act(ctx, name, action, client) {
			}
			client.Close()
		}
	})
}

func (w *Workload) act(ctx context.Context, name string, action Action, client *kgo.Client) (ok bool) {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	start := w.recorder.now()
	err := action(ctx, client)
	if anomaly, found := errors.AsType[Anomaly](err); found {
		w.recorder.addError(fmt.Errorf("%s: %w", name, anomaly))
	}
	w.recorder.addResult(name, start, err)
	return err == nil
}

func anomalyf(kind Kind, format string, args ...any) Anomaly {
	return Anomaly{Kind: kind, Detail: fmt.Sprintf(format, args...)}
}

// leader returns the broker that leads a partition.
func (tp topic) leader(ctx context.Context, client *kgo.Client, partition int32) (*kgo.Broker, error) {
	leaders, err := tp.leaders(ctx, client)
	if err != nil {
		return nil, err
	}
	if id, ok := leaders[partition]; ok && id >= 0 {
		return client.Broker(int(id)), nil
	}
	return nil, fmt.Errorf("partition %d has no leader", partition)
}

// newBatch returns a batch with one record.
func newBatch(value string) recordtest.Batch {
	return recordtest.Values(value).At(time.Now().UnixMilli())
}

// produce sends a batch once, and returns its offset. The transactional ID may be nil.
func (tp topic) produce(ctx context.Context, client *kgo.Client, partition int32, transactionalID *string, b recordtest.Batch) (int64, error) {
	leader, err := tp.leader(ctx, client, partition)
	if err != nil {
		return -1, err
	}
	request := kmsg.ProduceRequest{TransactionID: transactionalID, Acks: -1, Topics: []kmsg.ProduceRequestTopic{{
		Topic: tp.name, TopicID: tp.id, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: b.Bytes()}},
	}}}
	response, err := request.RequestWith(ctx, leader)
	if err != nil {
		return -1, err
	}
	result := response.Topics[0].Partitions[0]
	return result.BaseOffset, kerr.ErrorForCode(result.ErrorCode)
}

// earliest is the timestamp with which ListOffsets asks for the log start offset.
const earliest = -2

// listOffset includes uncommitted records.
func (tp topic) listOffset(ctx context.Context, client *kgo.Client, partition int32, timestamp int64) (offset, found int64, err error) {
	leader, err := tp.leader(ctx, client, partition)
	if err != nil {
		return -1, -1, err
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{{
		Topic: tp.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: timestamp}},
	}}
	response, err := request.RequestWith(ctx, leader)
	if err != nil {
		return -1, -1, err
	}
	result := response.Topics[0].Partitions[0]
	return result.Offset, result.Timestamp, kerr.ErrorForCode(result.ErrorCode)
}

// expect requires an acknowledged record to be where it was acknowledged.
func (tp topic) expect(ctx context.Context, client *kgo.Client, at Position, value string) error {
	fetched, _, err := tp.fetch(ctx, client, at)
	switch {
	case err != nil:
		return err
	case len(fetched.Records) == 0:
		return fmt.Errorf("%v cannot be read", at)
	case fetched.Records[0].Offset != at.Offset || string(fetched.Records[0].Value) != value:
		return anomalyf(Lost, "%.20q was acknowledged at %v, but a read finds %.20q at offset %d", value, at, fetched.Records[0].Value, fetched.Records[0].Offset)
	}
	return nil
}
