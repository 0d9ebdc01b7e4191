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
	topic, err := freshTopic(ctx, t, o.partition)
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	producers := make([]*kgo.Client, o.clients)
	for i := range producers {
		producers[i], err = t.client(kgo.TransactionalID(fmt.Sprintf("%s-%d", topic.name, i)), kgo.DefaultProduceTopic(topic.name),
			kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ManualFlushing())
		if err != nil {
			return err
		}
		defer producers[i].Close()
		// A new Kafka broker first has to create its transaction log.
		if err := retry(ctx, func() error { _, _, err := producers[i].ProducerID(ctx); return err }); err != nil {
			return err
		}
		if err := commitOne(ctx, producers[i]); err != nil { // finds the partitions
			return err
		}
	}

	took := make([][]float64, len(producers))
	group, ctx := errgroup.WithContext(ctx)
	m := t.startMeter()
	for i, producer := range producers {
		group.Go(func() error {
			for len(took[i]) == 0 || time.Since(m.start) < o.duration {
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
	used, ms := m.read(), slices.Concat(took...)
	put("transactions", "commits/s", float64(len(ms))/used.elapsed.Seconds())
	put("transaction p50", "ms", percentile(ms, 0.5))
	put("transaction p99", "ms", percentile(ms, 0.99))
	used.putServerCPU("transaction", "µs", 1e6/float64(len(ms)), put)
	used.requests.put("each transaction", float64(len(ms)), put)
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
