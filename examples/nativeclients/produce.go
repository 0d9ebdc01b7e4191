package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// produce sends each line as a record. The line's first word is the key, and a line without a value is a tombstone.
func produce(ctx context.Context, t topic, in io.Reader) error {
	lines := bufio.NewScanner(in)
	for n := 1; lines.Scan(); n++ {
		key, value, _ := bytes.Cut(lines.Bytes(), []byte(" "))
		if len(key) == 0 {
			return fmt.Errorf("line %d has no key", n)
		}
		if err := send(ctx, t, key, value); err != nil {
			return fmt.Errorf("line %d: %w", n, err)
		}
	}
	return lines.Err()
}

func send(ctx context.Context, t topic, key, value []byte) error {
	record := message.Record{Timestamp: time.Now().UnixMilli(), Key: key, Value: value}
	m, err := message.Encode(&record, message.RandomID())
	if err != nil {
		return err
	}
	partition := iggcon.PartitionId(kafkaPartition(key, len(t.partitions)))
	_, err = t.iggy.SendMessages(ctx, t.stream, t.id, partition, []message.Message{m})
	return err
}

// kafkaPartition returns the partition that the Java client and franz-go choose for a key. Iggy's own hash would
// choose another one.
func kafkaPartition(key []byte, partitions int) uint32 {
	partitioner := kgo.StickyKeyPartitioner(nil).ForTopic("")
	return uint32(partitioner.Partition(&kgo.Record{Key: key}, partitions)) // #nosec G115 -- below partitions
}
