package main

import (
	"bytes"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/record"
)

const (
	// partitionRecords is the number of records, 200 kB, that newPartitions writes to each partition.
	partitionRecords = 200_000 / kibRecord
	// partitionFetchBytes is the default of Kafka's Java consumer.
	partitionFetchBytes = 1 << 20
)

// newPartitions creates a topic of many partitions, writes a little to each in small batches, and reads it.
func (d comparison) newPartitions(ctx context.Context, t *target, put sink) error {
	n := int64(d.wide) * partitionRecords
	produce, consume := fmt.Sprintf("produce to %d new partitions", d.wide), fmt.Sprintf("consume from %d partitions", d.wide)
	w := workload{size: kibRecord, batch: networkBatch, acks: acksAll}
	if t.iggy != nil {
		d.partition = d.wide
		batches := int64(d.wide * len(w.spans([]share{{records: partitionRecords}})))
		return d.nativeLimit(ctx, t, record.HeaderSize+int(n*(kibRecord+recordOverhead)/batches), batches, n*kibRecord, produce, consume, put)
	}
	before := t.countIggyRequests()
	topic, err := freshTopic(ctx, t, d.wide)
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	t.awaitIdle(ctx)
	t.countIggyRequests().since(before).put(fmt.Sprintf("create %d partitions, list offsets", d.wide), 1, put)
	w.topic = topic.name
	before = t.countIggyRequests()
	produced, stored, err := fill(ctx, t, topic, franzClient{}, w, n, 1)
	if err != nil {
		return err
	}
	consumed, err := phase{setup: franzClient{}.consumer, shares: assign(stored, 1)}.measure(ctx, t, w)
	if err == nil {
		produced.putPerMB(produce, n*kibRecord, put)
		consumed.putPerMB(consume, n*kibRecord, put)
		t.countIggyRequests().since(before).put("each partition: produce, list offsets, consume", float64(d.wide), put)
	}
	return err
}

// compressedBatches estimates the size and the number of the zstd batches that hold some values.
func compressedBatches(values [][]byte, batch int) (size int, batches int64) {
	var first []byte
	n := 0
	for ; n < len(values) && (n == 0 || record.HeaderSize+len(first)+len(values[n])+(n+1)*recordOverhead <= batch); n++ {
		first = append(first, values[n]...)
	}
	compressor, _ := kgo.DefaultCompressor(kgo.ZstdCompression()) // the codec is valid
	compressed, _ := compressor.Compress(new(bytes.Buffer), first)
	return record.HeaderSize + len(compressed), int64((len(values) + n - 1) / n)
}

// nativeLimit has the native client send and poll the messages that the batch format stores for
// valueBytes of record values. Its requests are as large as those of a gateway can be.
func (d comparison) nativeLimit(ctx context.Context, t *target, size int, messages, valueBytes int64, produce, consume string, put sink) error {
	w := workload{size: size, batch: record.HeaderSize + maxInFlight*(size+recordOverhead), poll: partitionFetchBytes}
	produced, consumed, err := iggyThroughput(ctx, t, d.options, clientKinds[preparedBatches], w, messages)
	if err == nil {
		produced.putPerMB(produce, valueBytes, put)
		consumed.putPerMB(consume, valueBytes, put)
	}
	return err
}
