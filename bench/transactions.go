package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

// Each transaction has this many records of this many bytes.
const transactionRecords, transactionRecordSize = 10, 100

// transactions measures producers that commit one transaction after another.
func transactions(ctx context.Context, t *target, o options, put sink) error {
	topic, drop, err := freshTopic(ctx, t, o.partition)
	if err != nil {
		return err
	}
	defer drop()
	producers := make([]*kgo.Client, o.clients)
	for i := range producers {
		producers[i], err = t.client(kgo.TransactionalID(fmt.Sprintf("%s-%d", topic, i)), kgo.DefaultProduceTopic(topic),
			kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ManualFlushing())
		if err != nil {
			return err
		}
		defer producers[i].Close()
		if err := commitOne(ctx, producers[i]); err != nil { // finds the coordinator and the partitions
			return err
		}
	}

	took := make([][]float64, len(producers))
	group, ctx := errgroup.WithContext(ctx)
	begin, cpu := time.Now(), t.cpu()
	for i, producer := range producers {
		group.Go(func() error {
			for len(took[i]) == 0 || time.Since(begin) < o.duration {
				start := time.Now()
				if err := commitOne(ctx, producer); err != nil {
					return err
				}
				took[i] = append(took[i], float64(time.Since(start).Microseconds())/1e3)
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	elapsed, ms := time.Since(begin), slices.Concat(took...)
	put("transactions", "commits/s", float64(len(ms))/elapsed.Seconds())
	put("transaction p50", "ms", percentile(ms, 0.5))
	put("transaction p99", "ms", percentile(ms, 0.99))
	if t.pid != 0 {
		put("transaction server CPU", "µs", float64((t.cpu()-cpu).Microseconds())/float64(len(ms)))
	}
	return nil
}

func commitOne(ctx context.Context, producer *kgo.Client) error {
	if err := producer.BeginTransaction(); err != nil {
		return err
	}
	sent := kgo.AbortingFirstErrPromise(producer)
	for range transactionRecords {
		producer.Produce(ctx, &kgo.Record{Value: make([]byte, transactionRecordSize)}, sent.Promise())
	}
	if err := producer.Flush(ctx); err != nil {
		return err
	}
	if err := sent.Err(); err != nil {
		return err
	}
	return producer.EndTransaction(ctx, kgo.TryCommit)
}
