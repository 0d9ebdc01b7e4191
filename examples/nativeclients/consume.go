package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

var errUnknownOutcome = errors.New("its marker may be lost, so only a Kafka consumer with read_committed can tell whether it has committed")

// consume prints the committed records that a consumer has not read yet, and returns at the end of the topic.
// A record that follows the start of an open transaction is printed again by the next call.
// It fails with errUnknownOutcome where Iggy may have lost the marker of a transaction.
func consume(ctx context.Context, t topic, name string, out io.Writer) error {
	id, err := iggcon.NewIdentifier(name)
	if err != nil {
		return err
	}
	for _, partition := range t.partitions {
		if err := consumePartition(ctx, t, iggcon.NewSingleConsumer(id), partition.Id, out); err != nil {
			return fmt.Errorf("partition %d: %w", partition.Id, err)
		}
	}
	return nil
}

func consumePartition(ctx context.Context, t topic, consumer iggcon.Consumer, partition uint32, out io.Writer) error {
	next, err := t.nextOffset(ctx, consumer, partition)
	if err != nil {
		return err
	}
	open := openTransactions{}
	for {
		polled, err := t.poll(ctx, partition, next, 1000)
		if err != nil || len(polled.Messages) == 0 {
			return err
		}
		for _, m := range polled.Messages {
			if open.mayLackMarker(m, next) {
				return fmt.Errorf("a transaction is open in the offsets from %d to %d: %w", open.firstOffset(next), m.Header.Offset-1, errUnknownOutcome)
			}
			if err := printRecords(out, open.add(m)); err != nil {
				return err
			}
			next = m.Header.Offset + 1
		}
		if resume := open.firstOffset(next); resume > 0 {
			if err := t.iggy.StoreConsumerOffset(ctx, consumer, t.stream, t.id, resume-1, &partition); err != nil {
				return err
			}
		}
	}
}

// openTransactions holds the messages of a partition's open transactions, by producer ID.
type openTransactions map[int64][]message.Message

// mayLackMarker reports whether the marker of an open transaction may be missing before m, in which case the producer's
// next marker would decide it. next is the offset after the previous message.
//
// A crash of Iggy leaves a gap in the offsets. A restored snapshot does not, but a transaction's records share one epoch.
func (open openTransactions) mayLackMarker(m message.Message, next uint64) bool {
	if m.Header.Offset > next {
		return len(open) > 0
	}
	batch, transactional := message.Transactional(&m)
	records := open[batch.ProducerID]
	if !transactional || len(records) == 0 {
		return false
	}
	first, _ := message.Transactional(&records[0])
	_, isMarker := batch.Marker() // a marker may raise the epoch
	return !isMarker && batch.ProducerEpoch > first.ProducerEpoch
}

// add takes the partition's next message, and returns the messages that are committed because of it.
func (open openTransactions) add(m message.Message) []message.Message {
	batch, transactional := message.Transactional(&m)
	if !transactional {
		return []message.Message{m}
	}
	records := open[batch.ProducerID]
	marker, isMarker := batch.Marker()
	if !isMarker {
		open[batch.ProducerID] = append(records, m)
		return nil
	}
	delete(open, batch.ProducerID)
	if marker.Commit {
		return records
	}
	return nil
}

// firstOffset returns the offset at which the oldest open transaction begins, or next if none is open. A consumer
// that resumed after it would lose a part of that transaction.
func (open openTransactions) firstOffset(next uint64) uint64 {
	for _, records := range open {
		next = min(next, records[0].Header.Offset)
	}
	return next
}

func printRecords(out io.Writer, messages []message.Message) error {
	for _, m := range messages {
		var record message.Record
		if err := message.Decode(&m, &record); err != nil { // it also opens envelopes
			log.Printf("skipping offset %d, as Kafka consumers do: %v", m.Header.Offset, err)
			continue
		}
		if _, err := fmt.Fprintf(out, "%s %s\n", record.Key, record.Value); err != nil {
			return err
		}
	}
	return nil
}
