package main

import (
	"cmp"
	"context"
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
	ends, err := openTail(ctx, t, topic.name, false)
	if err != nil {
		return err
	}
	defer ends.close()
	ctx, cancel := context.WithTimeout(ctx, o.duration+30*time.Second)
	defer cancel()
	// The first record opens the connections and gets a producer ID, so it is not measured.
	if _, err := ends.delays(ctx, o.rate, 1); err != nil {
		return err
	}
	ms, err := ends.delays(ctx, o.rate, n)
	if err != nil {
		return err
	}
	for _, p := range []float64{0.5, 0.99, 0.999} {
		put(fmt.Sprintf("end to end p%v at %d/s", p*100, o.rate), "ms", percentile(ms, p))
	}
	return nil
}

// nativeLatency measures the time from a native client's send to a consumer: first alone, and then while a Kafka
// producer writes to the topic's other partition.
func nativeLatency(ctx context.Context, t *target, o options, put sink) error {
	const nativeRate, kafkaRate = 37, 200 // the first is prime, so that the sends fall between a server's polls evenly
	topic, err := freshTopic(ctx, t, 2)
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	ends, err := openTail(ctx, t, topic.name, true)
	if err != nil {
		return err
	}
	defer ends.close()
	ctx, cancel := context.WithTimeout(ctx, 2*o.duration+30*time.Second)
	defer cancel()
	if _, err := ends.delays(ctx, nativeRate, 1); err != nil {
		return err
	}
	measure := func(figure string) error {
		ms, err := ends.delays(ctx, nativeRate, 1+int(o.duration.Seconds()*nativeRate))
		if err == nil {
			put(figure, "ms", percentile(ms, 0.5))
		}
		return err
	}
	if err := measure("native write to consumer p50"); err != nil || t.kind == bareIggy {
		return err
	}
	producer, err := manualProducer(t, topic)
	if err != nil {
		return err
	}
	defer producer.Close()
	var group errgroup.Group
	group.Go(func() error { return measure("native write to consumer p50, beside Kafka writes") })
	group.Go(func() error {
		return producePaced(ctx, producer, kafkaRate, int(o.duration.Seconds()*kafkaRate), func(int, time.Time) *kgo.Record {
			return &kgo.Record{Partition: 1, Value: make([]byte, smallRecord)}
		})
	})
	return group.Wait()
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
