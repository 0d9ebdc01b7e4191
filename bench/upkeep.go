package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// This file measures operations that concern every partition of a topic, and that applications or their operators need
// now and then. Upkeep.java and librdkafka-upkeep.py do the same with other clients.

const (
	// upkeepRecords is the number of records in each partition. Their timestamps are one second apart.
	upkeepRecords = 1000
	// upkeepRepeats is how often a client repeats each operation, but for the addition of partitions.
	upkeepRepeats = 20
	// upkeepStride is by how many records each repetition moves on.
	upkeepStride = upkeepRecords / upkeepRepeats
)

// upkeepClient runs the operations on a topic whose first records have the timestamp first.
type upkeepClient func(ctx context.Context, t *target, topic *topic, first time.Time, s *samples) error

// upkeep measures franz-go, and then each of the programs.
func upkeep(ctx context.Context, t *target, o options, put sink) error {
	clients := []upkeepClient{franzUpkeep}
	for _, program := range o.programs {
		clients = append(clients, func(ctx context.Context, t *target, topic *topic, first time.Time, s *samples) error {
			return s.run(ctx, program, t.addr, topic.name, fmt.Sprintln(topic.partitions, first.UnixMilli(), upkeepRepeats, upkeepStride))
		})
	}
	s := newSamples()
	for _, client := range clients {
		if err := runUpkeep(ctx, t, o.partition, client, s); err != nil {
			return err
		}
	}
	s.putMedians(put)
	return nil
}

func runUpkeep(ctx context.Context, t *target, partitions int, client upkeepClient, s *samples) error {
	topic, err := freshTopic(ctx, t, partitions)
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	producer, err := t.client(kgo.DefaultProduceTopic(topic.name), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(networkBatch), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer producer.Close()
	first, value := time.Now().Add(-time.Hour), randomBytes(smallRecord)
	err = produceAll(ctx, producer, int64(partitions)*upkeepRecords, func(i int64) *kgo.Record {
		return &kgo.Record{Partition: int32(i / upkeepRecords), Timestamp: first.Add(time.Duration(i%upkeepRecords) * time.Second), Value: value}
	})
	if err != nil {
		return err
	}
	t.awaitIdle(ctx)
	return client(ctx, t, topic, first, s)
}

func franzUpkeep(ctx context.Context, t *target, topic *topic, first time.Time, s *samples) error {
	producer, err := t.client(kgo.TransactionalID(topic.name), kgo.DefaultProduceTopic(topic.name),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer producer.Close()
	u := franzUpkeeper{topic: topic, first: first, producer: producer, samples: s}
	for _, operation := range []func(context.Context, int64) error{u.search, u.deleteGroup, u.changeConfig, u.deleteRecords, u.abort} {
		for i := range int64(upkeepRepeats) {
			if err := operation(ctx, i*upkeepStride+1); err != nil {
				return err
			}
		}
	}
	return s.time("add partitions", func() error { return topic.resize(ctx, 2*topic.partitions) })
}

// franzUpkeeper has the operations. Each takes an offset that is higher in every repetition.
type franzUpkeeper struct {
	*topic
	first    time.Time
	producer *kgo.Client
	samples  *samples
}

func (u franzUpkeeper) search(ctx context.Context, offset int64) error {
	return u.samples.time("search by time", func() error {
		listed, err := u.admin.ListOffsetsAfterMilli(ctx, u.first.UnixMilli()+1000*offset, u.name)
		if err := cmp.Or(err, listed.Error()); err != nil {
			return err
		}
		if found, _ := listed.Lookup(u.name, 0); found.Offset != offset {
			return fmt.Errorf("found offset %d instead of %d", found.Offset, offset)
		}
		return nil
	})
}

func (u franzUpkeeper) deleteGroup(ctx context.Context, offset int64) error {
	if err := u.admin.CommitAllOffsets(ctx, u.name, u.everywhere(offset)); err != nil {
		return err
	}
	return u.samples.time("delete a group", func() error {
		_, err := u.admin.DeleteGroup(ctx, u.name)
		return err
	})
}

func (u franzUpkeeper) changeConfig(ctx context.Context, offset int64) error {
	retention := kadm.AlterConfig{Name: "retention.ms", Value: new(fmt.Sprint(24*time.Hour.Milliseconds() + offset))}
	return u.samples.time("change a config", func() error {
		results, err := u.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{retention}, u.name)
		if err != nil {
			return err
		}
		return results[0].Err
	})
}

func (u franzUpkeeper) deleteRecords(ctx context.Context, offset int64) error {
	return u.samples.time("delete records", func() error {
		results, err := u.admin.DeleteRecords(ctx, u.everywhere(offset))
		return cmp.Or(err, results.Error())
	})
}

// abort times a transaction that writes to every partition and is aborted. The next transaction waits for the markers,
// so their time counts too.
func (u franzUpkeeper) abort(ctx context.Context, _ int64) error {
	return u.samples.time("aborted transaction", func() error {
		if err := u.producer.BeginTransaction(); err != nil {
			return err
		}
		record := func(i int64) *kgo.Record { return &kgo.Record{Partition: int32(i), Value: []byte("x")} }
		if err := produceAll(ctx, u.producer, int64(u.partitions), record); err != nil {
			return err
		}
		return u.producer.EndTransaction(ctx, kgo.TryAbort)
	})
}

// everywhere returns an offset for each partition.
func (u franzUpkeeper) everywhere(offset int64) (all kadm.Offsets) {
	for p := range int32(u.partitions) {
		all.AddOffset(u.name, p, offset, -1)
	}
	return all
}
