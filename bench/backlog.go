package main

import (
	"context"
	"flag"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// This file measures a consumer that is far behind. The embedded store checks the CRCs of batches that are older than
// a minute, so a backlog is written once, and read in every round after it has reached options.age.

// backlogShape is how a backlog of 1 KiB records is stored.
type backlogShape struct {
	name       string
	partitions int
	batch      int // bytes
	// aborts has the records written in transactions, of which every tenth is aborted, and read with read_committed.
	aborts bool
}

var (
	usualBacklog  = backlogShape{name: "backlog of 16 KiB batches", partitions: 4, batch: networkBatch}
	backlogShapes = []backlogShape{
		usualBacklog,
		{name: "backlog of 1 MB batches", partitions: 4, batch: defaults().batch},
		{name: "backlog of 200 partitions", partitions: 200, batch: networkBatch},
		{name: "backlog with aborts", partitions: 4, batch: networkBatch, aborts: true},
	}
)

// backlog is a topic that a target keeps from round to round.
type backlog struct {
	backlogShape
	topic   *topic
	records int64 // that a consumer gets
	written time.Time
}

func (o *options) addBacklogFlags(flags *flag.FlagSet) {
	flags.Int64Var(&o.backlog, "backlog", o.backlog, "bytes of record values in each topic, for backlog")
	flags.DurationVar(&o.age, "age", o.age, "age at which a backlog is read; with 0, each round writes a new one")
}

// readBacklogs reads each shape with franz-go, and with each of the programs.
func readBacklogs(ctx context.Context, t *target, o options, put sink) error {
	return t.readBacklogs(ctx, o, put, backlogShapes...)
}

func readUsualBacklog(ctx context.Context, t *target, o options, put sink) error {
	return t.readBacklogs(ctx, o, put, usualBacklog)
}

func (t *target) readBacklogs(ctx context.Context, o options, put sink, shapes ...backlogShape) error {
	for _, shape := range shapes[min(len(t.backlogs), len(shapes)):] {
		if err := t.writeBacklog(ctx, shape, max(1, o.backlog/kibRecord)); err != nil {
			return fmt.Errorf("%s: %w", shape.name, err)
		}
	}
	for _, b := range t.backlogs {
		if !o.unreported && !wait(ctx, o.age-time.Since(b.written)) {
			return ctx.Err()
		}
		t.awaitIdle(ctx)
		if err := b.read(ctx, t, o.programs, put); err != nil {
			return fmt.Errorf("%s: %w", b.name, err)
		}
	}
	if o.age == 0 {
		t.dropBacklogs(ctx) // so that the next round has fresh records too
	}
	return nil
}

func (t *target) dropBacklogs(ctx context.Context) {
	for _, b := range t.backlogs {
		b.topic.drop(ctx)
	}
	t.backlogs = nil
}

func (t *target) writeBacklog(ctx context.Context, shape backlogShape, records int64) error {
	topic, err := freshTopic(ctx, t, shape.partitions)
	if err != nil {
		return err
	}
	b := &backlog{backlogShape: shape, topic: topic, records: records}
	t.backlogs = append(t.backlogs, b)
	if shape.aborts {
		b.records, err = writeWithAborts(ctx, t, b.workload(), shape.partitions, records)
	} else {
		_, _, err = fill(ctx, t, topic, t.clientOr(preparedClient{}), b.workload(), records, 1)
	}
	b.written = time.Now()
	return err
}

func (b *backlog) workload() workload {
	return workload{topic: b.topic.name, size: kibRecord, batch: b.batch, acks: acksAll}
}

// writeWithAborts writes about n records in transactions, aborts every tenth, and returns how many it has committed.
func writeWithAborts(ctx context.Context, t *target, w workload, partitions int, n int64) (committed int64, _ error) {
	const perTransaction, abortEvery = 1000, 10
	producer, err := t.client(kgo.TransactionalID(w.topic), kgo.DefaultProduceTopic(w.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(int32(w.batch)), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return 0, err
	}
	defer producer.Close()
	value := randomBytes(w.size)
	record := func(i int64) *kgo.Record { return &kgo.Record{Partition: int32(i % int64(partitions)), Value: value} }
	for i := range max(2, n/perTransaction) {
		if err := producer.BeginTransaction(); err != nil {
			return 0, err
		}
		if err := produceAll(ctx, producer, perTransaction, record); err != nil {
			return 0, err
		}
		commit := i%abortEvery != 0
		if err := producer.EndTransaction(ctx, kgo.TransactionEndTry(commit)); err != nil {
			return 0, err
		}
		if commit {
			committed += perTransaction
		}
	}
	return committed, nil
}

func (b *backlog) read(ctx context.Context, t *target, programs []string, put sink) error {
	isolation, level := "read_uncommitted", kgo.ReadUncommitted()
	if b.aborts {
		isolation, level = "read_committed", kgo.ReadCommitted()
	}
	bytes := b.records * kibRecord
	consumer := t.clientOr(franzClient{consumes: []kgo.Opt{kgo.FetchIsolationLevel(level)}}).consumer
	used, err := phase{setup: consumer, shares: assign(spread(b.records, b.partitions), 1)}.measure(ctx, t, b.workload())
	if err != nil {
		return err
	}
	used.putPerMB(b.name, bytes, put)
	s := newSamples()
	for _, program := range programs {
		if err := s.run(ctx, program, t.addr, b.topic.name, fmt.Sprint(b.records), isolation); err != nil {
			return err
		}
	}
	for _, client := range s.names {
		put(b.name+", "+client, "MB/s", float64(bytes)/1e3/median(s.ms[client]))
	}
	return nil
}
