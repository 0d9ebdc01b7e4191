package faults

import (
	"context"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/plugin"
)

// This file fails writes that have been stored.
//
// A partition recognizes a retry only if it is among the producer's last five batches. If rules fail a stored batch
// twice while later ones succeed, the Java producer gets more than five batches ahead. Its next retry then gets
// OUT_OF_ORDER_SEQUENCE_NUMBER, again and again until it times out. The plugin therefore keeps each successful result
// that it has withheld, which means replaced with an error, and returns that result to such a retry.

const maxWithheld = 10_000

// batchKey identifies the batch of an idempotent producer. Unlike a partition's check for duplicates, it includes the
// CRC, because a producer that has given up on a batch may reuse its sequences for other records.
type batchKey struct {
	partitionKey
	producerID    int64
	epoch         int16
	firstSequence int32
	lastSequence  int32
	crc           uint32
}

// withheldResults has the successful results that a rule has replaced with an error, by batch.
type withheldResults = lru.Cache[batchKey, kmsg.ProduceResponseTopicPartition]

// failStored lets a Produce request be applied, and replaces each success that the rule selects with its error.
func (x exchange) failStored(ctx context.Context, a *AcceptedRule, names []string, rest plugin.Next[kmsg.Response]) (kmsg.Response, error) {
	taken, _ := a.rule.split(x.sent, names)
	batches := batchesOf(taken.(*kmsg.ProduceRequest))
	failed, err := x.errorResponse(ctx, a, taken)
	if err != nil {
		return nil, err
	}
	served, err := rest(ctx)
	failures := resultsOf(failed)
	for key, result := range resultsOf(served) {
		if failure := failures[key]; failure != nil && result.ErrorCode == 0 {
			x.withheld.Add(batches[key], *result)
			*result = *failure
		}
	}
	return served, err
}

// restoreWithheld returns a next that acknowledges the retries that their partitions no longer recognize.
func restoreWithheld(withheld *withheldResults, req *kmsg.ProduceRequest, next plugin.Next[kmsg.Response]) plugin.Next[kmsg.Response] {
	batches := batchesOf(req)
	return func(ctx context.Context) (kmsg.Response, error) {
		resp, err := next(ctx)
		for key, result := range resultsOf(resp) {
			if success, ok := withheld.Get(batches[key]); ok && result.ErrorCode == kerr.OutOfOrderSequenceNumber.Code {
				*result = success
			}
		}
		return resp, err
	}
}

func batchesOf(req *kmsg.ProduceRequest) map[partitionKey]batchKey {
	batches := map[partitionKey]batchKey{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			b, _, _ := record.Parse(p.Records) // an invalid batch is neither stored nor out of order
			key := partitionKey{topicKey{t.Topic, t.TopicID}, p.Partition}
			batches[key] = batchKey{key, b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.LastSequence(), b.CRC}
		}
	}
	return batches
}

// resultsOf returns the partitions of a Produce response, which is nil after an error or with acks=0.
func resultsOf(resp kmsg.Response) map[partitionKey]*kmsg.ProduceResponseTopicPartition {
	results := map[partitionKey]*kmsg.ProduceResponseTopicPartition{}
	if produced, _ := resp.(*kmsg.ProduceResponse); produced != nil {
		for _, t := range produced.Topics {
			for i, p := range t.Partitions {
				results[partitionKey{topicKey{t.Topic, t.TopicID}, p.Partition}] = &t.Partitions[i]
			}
		}
	}
	return results
}
