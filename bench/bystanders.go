package main

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

// timeEach repeats a call for a duration, with a pause after each, and returns their times in milliseconds.
func timeEach(ctx context.Context, duration, pause time.Duration, call func() error) (ms []float64, _ error) {
	for begin := time.Now(); ctx.Err() == nil && (len(ms) == 0 || time.Since(begin) < duration); time.Sleep(pause) {
		called := time.Now()
		if err := call(); err != nil {
			return nil, err
		}
		ms = append(ms, time.Since(called).Seconds()*1e3)
	}
	return ms, ctx.Err()
}

func putPercentiles(label string, ms []float64, put sink) {
	put(label+" p50", "ms", percentile(ms, 0.5))
	put(label+" p99", "ms", percentile(ms, 0.99))
}

// bystanderPause is the time between two records, or two transactions, of a bystander.
const bystanderPause = 20 * time.Millisecond

// bystanders are two light applications, which have a topic and connections of their own.
type bystanders struct {
	topic                   *topic
	producer, transactional *kgo.Client
}

// connect has both write once. Call close also after an error.
func (b *bystanders) connect(ctx context.Context, t *target) (err error) {
	b.topic, err = freshTopic(ctx, t, 1)
	if err != nil {
		return err
	}
	b.producer, err = manualProducer(t, b.topic)
	if err != nil {
		return err
	}
	b.transactional, err = manualProducer(t, b.topic, kgo.TransactionalID(b.topic.name), kgo.ManualFlushing())
	if err != nil {
		return err
	}
	// A new Kafka broker first has to create its transaction log.
	if err := retry(ctx, func() error { _, _, err := b.transactional.ProducerID(ctx); return err }); err != nil {
		return err
	}
	return errors.Join(produceSmallRecords(ctx, b.producer, 1), commitOne(ctx, b.transactional))
}

func (b *bystanders) close(ctx context.Context) {
	for _, client := range []*kgo.Client{b.producer, b.transactional} {
		if client != nil {
			client.Close()
		}
	}
	if b.topic != nil {
		b.topic.drop(ctx)
	}
}

// measure runs both for a duration. A transaction cannot begin before the marker of the last one is
// written, so its time includes a wait for that.
func (b *bystanders) measure(ctx context.Context, duration time.Duration, label string, put sink) error {
	var records, commits []float64
	var both errgroup.Group
	both.Go(func() (err error) {
		records, err = timeEach(ctx, duration, bystanderPause, func() error { return produceSmallRecords(ctx, b.producer, 1) })
		return err
	})
	both.Go(func() (err error) {
		commits, err = timeEach(ctx, duration, bystanderPause, func() error { return commitOne(ctx, b.transactional) })
		return err
	})
	if err := both.Wait(); err != nil {
		return err
	}
	putPercentiles(label+" light producer", records, put)
	putPercentiles(label+" small transaction", commits, put)
	return nil
}

func produceSmallRecords(ctx context.Context, producer *kgo.Client, partitions int) error {
	var failed firstError
	for p := range partitions {
		producer.Produce(ctx, smallRecordFor(p), failed.promise)
	}
	return cmp.Or(producer.Flush(ctx), failed.get())
}

func smallRecordFor(partition int) *kgo.Record {
	return &kgo.Record{Partition: int32(partition), Value: make([]byte, 200)}
}
