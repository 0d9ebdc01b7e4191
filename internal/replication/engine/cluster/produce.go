package cluster

import (
	"context"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record"
)

// Write is one batch for a partition.
type Write struct {
	Ref
	Batch []byte
}

// Written is the outcome of a Write. After a temporary error the batch may be stored, now or later.
type Written struct {
	BaseOffset int64
	Err        error
}

const produceTimeoutMillis = 30_000

// Produce sends the batches with acks=all, and returns their outcomes in the same order. No two may be for the same
// partition.
func (c *Cluster) Produce(ctx context.Context, writes []Write) []Written {
	results, refs := make([]Written, len(writes)), make([]Ref, len(writes))
	for i, w := range writes {
		refs[i], results[i].Err = w.Ref, errOmitted
	}
	for leader, indexes := range c.route(ctx, refs, func(i int, err error) { results[i].Err = err }) {
		req, at := kmsg.NewPtrProduceRequest(), positions{}
		req.Acks, req.TimeoutMillis = -1, produceTimeoutMillis
		for _, i := range indexes {
			topic := c.topics[refs[i].Topic]
			if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != topic.Name {
				req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{Topic: topic.Name, TopicID: topic.ID})
			}
			t := &req.Topics[len(req.Topics)-1]
			t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: refs[i].Index, Records: writes[i].Batch})
			at.add(topic, refs[i].Index, i)
		}
		resp, err := req.RequestWith(ctx, c.broker(leader))
		if err != nil {
			for _, i := range indexes {
				results[i].Err = err
			}
			continue
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if i, ok := at[responseKey{t.Topic, t.TopicID, p.Partition}]; ok {
					results[i] = Written{p.BaseOffset, ResponseError(p.ErrorCode, p.ErrorMessage)}
				}
			}
		}
	}
	for i, r := range results {
		if r.Err != nil {
			delete(c.topics, refs[i].Topic)
		}
	}
	return results
}

// NewProducerID returns a new ID for an idempotent producer, whose epoch is 0. It retries.
func (c *Cluster) NewProducerID(ctx context.Context) (id int64, err error) {
	err = c.Retry(ctx, func() error {
		resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, c.Client)
		if err != nil {
			return err
		}
		id = resp.ProducerID
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	return id, err
}

// SealBatch finishes a batch for an idempotent producer with epoch 0. stored is the number of records that the producer
// has written to the partition before, from which the batch gets its sequence number.
func SealBatch(b *record.Builder, producer, stored int64) ([]byte, error) {
	batch, _, err := record.Parse(b.Finish(-1))
	if err != nil {
		return nil, err
	}
	batch.SetProducer(producer, 0, int32(stored&math.MaxInt32))
	return batch.Bytes, nil
}
