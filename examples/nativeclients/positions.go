package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

// position is a line for "kafka-gateway offsets import".
type position struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition uint32 `json:"partition"`
	Offset    uint64 `json:"offset"`
}

// printPositions prints where a native consumer group would continue, as the commits of a Kafka group of the same name.
// kafkaTopic is the name by which Kafka clients know the topic. Stop the group's members first.
func printPositions(ctx context.Context, t topic, group, kafkaTopic string, out io.Writer) error {
	id, err := iggcon.NewIdentifier(group)
	if err != nil {
		return err
	}
	// A mistyped name must not look like a group that has read nothing.
	if _, err := t.iggy.GetConsumerGroup(ctx, t.stream, t.id, id); err != nil {
		return fmt.Errorf("group %s: %w", group, err)
	}
	lines := json.NewEncoder(out)
	for _, partition := range t.partitions {
		offset, err := kafkaOffset(ctx, t, iggcon.NewGroupConsumer(id), partition)
		if err != nil {
			return fmt.Errorf("partition %d: %w", partition.Id, err)
		}
		if err := lines.Encode(position{group, kafkaTopic, partition.Id, offset}); err != nil {
			return err
		}
	}
	return nil
}

// kafkaOffset returns the offset of the next message that a consumer would get. It is never one that retention has
// deleted, because a Kafka consumer would then follow auto.offset.reset, and by default skip to the end.
func kafkaOffset(ctx context.Context, t topic, consumer iggcon.Consumer, partition iggcon.PartitionContract) (uint64, error) {
	if partition.MessagesCount == 0 && partition.CurrentOffset > 0 {
		return partition.CurrentOffset + 1, nil
	}
	next, err := t.nextOffset(ctx, consumer, partition.Id)
	if err != nil {
		return 0, err
	}
	polled, err := t.poll(ctx, partition.Id, next, 1)
	if err != nil {
		return 0, err
	}
	if len(polled.Messages) == 0 {
		return next, nil
	}
	return polled.Messages[0].Header.Offset, nil
}
