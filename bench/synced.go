package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const diskCommand = "disk"

// deviceWork is what a block device has done.
type deviceWork struct{ operations, written int64 }

// synced measures what small writes to many partitions cost a server that syncs them.
func synced(ctx context.Context, t *target, o options, put sink) error {
	if err := wideRequests(ctx, t, o, put); err != nil {
		return err
	}
	if err := spreadRecords(ctx, t, o, 4, put); err != nil {
		return err
	}
	return spreadRecords(ctx, t, o, 1000, put)
}

// errTimeUp ends a load that the server cannot keep up with.
var errTimeUp = errors.New("the duration has passed")

// wideRequests sends up to 50 requests per second, one at a time, each with one record for each of 200 partitions.
func wideRequests(ctx context.Context, t *target, o options, put sink) error {
	const partitions, rate = 200, 50
	n := max(1, int(o.duration.Seconds()*rate))
	label := fmt.Sprintf("request to %d partitions", partitions)
	return o.onPartitions(ctx, t, partitions, label, "request", put, func(producer *kgo.Client) ([]float64, error) {
		var ms []float64
		begin := time.Now()
		err := atRate(ctx, begin, rate, n, func(i int, _ time.Time) error {
			sent := time.Now()
			if i > 0 && sent.Sub(begin) > o.duration {
				return errTimeUp
			}
			err := produceSmallRecords(ctx, producer, partitions)
			ms = append(ms, time.Since(sent).Seconds()*1e3)
			return err
		})
		if errors.Is(err, errTimeUp) {
			err = nil
		}
		return ms, err
	}, kgo.ManualFlushing())
}

// spreadRecords sends -rate records per second, to the partitions in turn.
func spreadRecords(ctx context.Context, t *target, o options, partitions int, put sink) error {
	n, err := o.pacedRecords()
	if err != nil {
		return err
	}
	label := fmt.Sprintf("produce %d/s to %d partitions", o.rate, partitions)
	return o.onPartitions(ctx, t, partitions, label, "record", put, func(producer *kgo.Client) ([]float64, error) {
		var failed firstError
		ms := make([]float64, n)
		err := atRate(ctx, time.Now(), o.rate, n, func(i int, due time.Time) error {
			producer.Produce(ctx, smallRecordFor(i%partitions), func(r *kgo.Record, err error) {
				ms[i] = time.Since(due).Seconds() * 1e3
				failed.promise(r, err)
			})
			return failed.get()
		})
		return ms, cmp.Or(err, producer.Flush(ctx), failed.get())
	})
}

// onPartitions runs a load on a new topic whose files exist. The load returns the latency of each unit
// that it has sent. onPartitions reports those, the rate, and with -disk the device's work for each unit.
func (o options) onPartitions(ctx context.Context, t *target, partitions int, label, unit string, put sink,
	load func(*kgo.Client) (ms []float64, _ error), opts ...kgo.Opt) error {
	topic, err := freshTopic(ctx, t, partitions)
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	producer, err := manualProducer(t, topic, opts...)
	if err != nil {
		return err
	}
	defer producer.Close()
	if err := produceSmallRecords(ctx, producer, partitions); err != nil {
		return err
	}
	before, err := o.awaitIdleDevice(ctx)
	if err != nil {
		return err
	}
	begin := time.Now()
	ms, err := load(producer)
	if err != nil {
		return err
	}
	n := float64(len(ms))
	put(label+" rate", unit+"s/s", n/time.Since(begin).Seconds())
	putPercentiles(label, ms, put)
	after, err := o.deviceUse()
	if err == nil && o.disk != "" {
		put(label+" device operations", "per "+unit, float64(after.operations-before.operations)/n)
		put(label+" device writes", "kB per "+unit, float64(after.written-before.written)/1e3/n)
	}
	return err
}

// awaitIdleDevice rests until the server has finished the disk work for a new topic, which Kafka does
// in the background. It returns the device's work so far.
func (o options) awaitIdleDevice(ctx context.Context) (deviceWork, error) {
	const idleOperations, tries = 50, 30
	used, err := o.deviceUse()
	for i, busy := 0, true; busy && err == nil && i < tries; i++ {
		wait(ctx, o.rest)
		before := used
		used, err = o.deviceUse()
		busy = used.operations-before.operations > idleOperations
	}
	return used, err
}

func (o options) deviceUse() (deviceWork, error) {
	if o.disk == "" {
		return deviceWork{}, nil
	}
	return deviceUse(o.disk)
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
