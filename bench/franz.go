package main

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// fetchMaxWait is the default of Kafka's Java consumer.
const fetchMaxWait = 500 * time.Millisecond

// franzClient encodes and decodes every record, as an application's client does.
type franzClient struct {
	consumes []kgo.Opt // further options of its consumers
}

func (franzClient) producer(_ context.Context, t *target, w workload, shares []share) (worker, error) {
	acks := map[int16]kgo.Acks{0: kgo.NoAck(), 1: kgo.LeaderAck(), acksAll: kgo.AllISRAcks()}[w.acks]
	cl, err := t.client(kgo.DefaultProduceTopic(w.topic),
		kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(maxInFlight),
		kgo.ProducerBatchCompression(w.codec), kgo.ProducerLinger(5*time.Millisecond),
		kgo.MaxBufferedRecords(100_000), kgo.ProducerBatchMaxBytes(int32(w.batch)), kgo.MaxBufferedBytes(64<<20), kgo.RecordPartitioner(kgo.StickyPartitioner()))
	if err != nil {
		return worker{}, err
	}
	value := w.values()
	return worker{close: cl.Close, run: func(ctx context.Context) error {
		return produceAll(ctx, cl, totalRecords(shares), func(i int64) *kgo.Record { return &kgo.Record{Value: value(i)} })
	}}, nil
}

// produceAll produces n records and waits for their acknowledgements.
func produceAll(ctx context.Context, cl *kgo.Client, n int64, record func(i int64) *kgo.Record) error {
	var failed firstError
	done := failed.promise
	for i := int64(0); i < n && failed.get() == nil; i++ {
		cl.Produce(ctx, record(i), done)
	}
	return cmp.Or(cl.Flush(ctx), failed.get())
}

// firstError keeps the first error of a producer's records.
type firstError struct{ err atomic.Pointer[error] }

func (f *firstError) promise(_ *kgo.Record, err error) {
	if err != nil {
		failure := err // only a failure allocates
		f.err.CompareAndSwap(nil, &failure)
	}
}

func (f *firstError) get() error {
	if err := f.err.Load(); err != nil {
		return *err
	}
	return nil
}

func (c franzClient) consumer(_ context.Context, t *target, w workload, shares []share) (worker, error) {
	cl, err := t.client(append(c.consumes, kgo.FetchMaxWait(fetchMaxWait))...)
	if err != nil {
		return worker{}, err
	}
	from := map[int32]kgo.Offset{}
	for _, s := range shares {
		from[s.partition] = kgo.NewOffset().AtStart()
	}
	return worker{close: cl.Close, run: func(ctx context.Context) error {
		// The client starts to fetch as soon as it has partitions, so they are not part of the setup.
		cl.AddConsumePartitions(map[string]map[int32]kgo.Offset{w.topic: from})
		return consumeRecords(ctx, cl, totalRecords(shares))
	}}, nil
}

// consumeRecords returns when a client has received n records.
func consumeRecords(ctx context.Context, cl *kgo.Client, n int64) error {
	for read := int64(0); read < n; {
		fetches := cl.PollFetches(ctx)
		if err := cmp.Or(fetches.Err(), ctx.Err()); err != nil {
			return fmt.Errorf("consumed %d of %d records: %w", read, n, err)
		}
		read += int64(fetches.NumRecords())
	}
	return nil
}
