package main

import (
	"context"
	"encoding/binary"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

// This file times records from a writer to a reader of a topic's first partition. Each is a Kafka client or a native one.

// writer writes the values of a channel until it is closed, and then waits for their acknowledgements.
type writer func(ctx context.Context, values <-chan []byte) error

// reader waits for records, and returns their values.
type reader func(ctx context.Context) ([][]byte, error)

// tail is the two ends of a partition.
type tail struct {
	write writer
	read  reader
	close func()
}

// openTail opens a topic with a native writer, or else with the target's usual one.
func openTail(ctx context.Context, t *target, topic string, nativeWrites bool) (tail, error) {
	openWriter, openReader := kafkaWriter, kafkaReader
	if nativeWrites || t.kind == bareIggy {
		openWriter = nativeWriter
	}
	if t.kind == bareIggy {
		openReader = nativeReader
	}
	read, closeReader, err := openReader(ctx, t, topic)
	if err != nil {
		return tail{}, err
	}
	write, closeWriter, err := openWriter(ctx, t, topic)
	if err != nil {
		closeReader()
		return tail{}, err
	}
	return tail{write: write, read: read, close: func() {
		closeWriter()
		closeReader()
	}}, nil
}

// delays sends n records of 1 KiB at a fixed rate. It returns the milliseconds from each one's scheduled send to its arrival.
func (t tail) delays(ctx context.Context, rate, n int) ([]float64, error) {
	group, ctx := errgroup.WithContext(ctx)
	values, ms := make(chan []byte, n), make([]float64, 0, n)
	group.Go(func() error { return t.write(ctx, values) })
	group.Go(func() error {
		defer close(values)
		return atRate(ctx, time.Now(), rate, n, func(_ int, due time.Time) error {
			value := make([]byte, kibRecord)
			binary.BigEndian.PutUint64(value, uint64(due.UnixNano()))
			values <- value
			return nil
		})
	})
	group.Go(func() error {
		for len(ms) < n {
			arrived, err := t.read(ctx)
			if err != nil {
				return err
			}
			now := time.Now().UnixNano()
			for _, value := range arrived {
				ms = append(ms, float64(now-int64(binary.BigEndian.Uint64(value)))/1e6)
			}
		}
		return nil
	})
	err := group.Wait()
	return ms, err
}

func kafkaWriter(_ context.Context, t *target, topic string) (writer, func(), error) {
	producer, err := t.client(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return nil, nil, err
	}
	return func(ctx context.Context, values <-chan []byte) error {
		var failed firstError
		for value := range values {
			producer.Produce(ctx, &kgo.Record{Value: value}, failed.promise)
		}
		if err := producer.Flush(ctx); err != nil {
			return err
		}
		return failed.get()
	}, producer.Close, nil
}

// kafkaReader consumes all partitions, as an application would, but returns only the first one's records.
func kafkaReader(_ context.Context, t *target, topic string) (reader, func(), error) {
	consumer, err := t.client(kgo.ConsumeTopics(topic), kgo.FetchMaxWait(fetchMaxWait))
	if err != nil {
		return nil, nil, err
	}
	return func(ctx context.Context) (values [][]byte, _ error) {
		fetches := consumer.PollFetches(ctx)
		for r := range fetches.RecordsAll() {
			if r.Partition == 0 {
				values = append(values, r.Value)
			}
		}
		return values, fetches.Err()
	}, consumer.Close, nil
}

// nativeWriter sends all values that have queued up during its last send.
func nativeWriter(ctx context.Context, t *target, topic string) (writer, func(), error) {
	n, err := t.stream.open(ctx, topic)
	if err != nil {
		return nil, nil, err
	}
	return func(ctx context.Context, values <-chan []byte) error {
		for first := range values {
			queued := [][]byte{first}
			for range len(values) {
				queued = append(queued, <-values)
			}
			if err := n.send(ctx, 0, queued); err != nil {
				return err
			}
		}
		return nil
	}, n.close, nil
}

func nativeReader(ctx context.Context, t *target, topic string) (reader, func(), error) {
	n, err := t.stream.open(ctx, topic)
	if err != nil {
		return nil, nil, err
	}
	var next int64
	return func(ctx context.Context) (values [][]byte, _ error) {
		messages, err := n.poll(ctx, 0, next, iggcon.WaitPollOptions(fetchMaxWait))
		for _, m := range messages {
			values = append(values, m.Payload)
		}
		next += int64(len(values))
		return values, err
	}, n.close, nil
}
