package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

// latency sends records of 1 KiB at a fixed rate and measures the time from a
// record's scheduled send to its arrival at a consumer.
func latency(ctx context.Context, t *target, o options, put sink) error {
	n, err := o.pacedRecords()
	if err != nil {
		return err
	}
	topic, err := freshTopic(ctx, t, 1)
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	consumer, err := t.client(kgo.ConsumeTopics(topic.name), kgo.FetchMaxWait(fetchMaxWait))
	if err != nil {
		return err
	}
	defer consumer.Close()
	producer, err := t.client(kgo.DefaultProduceTopic(topic.name), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer producer.Close()

	ctx, cancel := context.WithTimeout(ctx, o.duration+30*time.Second)
	defer cancel()
	// The first record opens the connections and gets a producer ID, so it is not measured.
	if err := cmp.Or(producer.ProduceSync(ctx, &kgo.Record{}).FirstErr(), consumer.PollFetches(ctx).Err()); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	ms := make([]float64, 0, n)
	group.Go(func() error {
		for len(ms) < n {
			fetches := consumer.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				return err
			}
			now := time.Now().UnixNano()
			fetches.EachRecord(func(r *kgo.Record) {
				ms = append(ms, float64(now-int64(binary.BigEndian.Uint64(r.Value)))/1e6)
			})
		}
		return nil
	})
	group.Go(func() error {
		return producePaced(ctx, producer, o.rate, n, func(_ int, due time.Time) *kgo.Record {
			value := make([]byte, 1<<10)
			binary.BigEndian.PutUint64(value, uint64(due.UnixNano()))
			return &kgo.Record{Value: value}
		})
	})
	if err := group.Wait(); err != nil {
		return err
	}
	for _, p := range []float64{0.5, 0.99, 0.999} {
		put(fmt.Sprintf("end to end p%v at %d/s", p*100, o.rate), "ms", percentile(ms, p))
	}
	return nil
}

// pacedRecords returns the number of records that -rate and -duration ask for.
func (o options) pacedRecords() (int, error) {
	n := int(o.duration.Seconds() * float64(o.rate))
	if n < 1 || o.rate < 1 {
		return 0, fmt.Errorf("-duration %v at -rate %d sends no records", o.duration, o.rate)
	}
	return n, nil
}

// producePaced produces n records at a fixed rate and waits for their acknowledgements.
func producePaced(ctx context.Context, producer *kgo.Client, rate, n int, record func(i int, due time.Time) *kgo.Record) error {
	var failed firstError
	err := atRate(ctx, time.Now(), rate, n, func(i int, due time.Time) error {
		producer.Produce(ctx, record(i, due), failed.promise)
		return failed.get()
	})
	return cmp.Or(err, producer.Flush(ctx), failed.get())
}

// atRate calls do n times, at fixed times from begin on. A latency that is measured from the due time
// shows a stall in every call that it delays, not only in the call that met it.
func atRate(ctx context.Context, begin time.Time, rate, n int, do func(i int, due time.Time) error) error {
	sleep, err := newSleeper()
	if err != nil {
		return err
	}
	defer sleep.close()
	for i := range n {
		due := begin.Add(time.Duration(i) * time.Second / time.Duration(rate))
		if err := cmp.Or(ctx.Err(), sleep.until(due)); err != nil {
			return err
		}
		if err := do(i, due); err != nil {
			return err
		}
	}
	return nil
}
