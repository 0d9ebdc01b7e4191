package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// This file measures the operations for which an application waits one at a time, so that each costs it the server's
// fsyncs. Waits.java and librdkafka-waits.py do the same with other clients.

// waitRepeats is how often a client repeats each operation but the first write.
const waitRepeats = 200

// waitsClient runs the operations. narrow is a topic with one partition, and wide one that has never been written to.
type waitsClient func(ctx context.Context, t *target, narrow, wide *topic, s *samples) error

// waits measures franz-go, and then each of the programs.
func waits(ctx context.Context, t *target, o options, put sink) error {
	clients := []waitsClient{franzWaits}
	for _, program := range o.programs {
		clients = append(clients, programWaits(program))
	}
	s := newSamples()
	for _, client := range clients {
		if err := runWaits(ctx, t, o, client, s); err != nil {
			return err
		}
	}
	s.putMedians(put)
	return nil
}

func runWaits(ctx context.Context, t *target, o options, client waitsClient, s *samples) error {
	narrow, err := freshTopic(ctx, t, 1)
	if err != nil {
		return err
	}
	defer narrow.drop(ctx)
	wide, err := freshTopic(ctx, t, o.partition)
	if err != nil {
		return err
	}
	defer wide.drop(ctx)
	t.awaitIdle(ctx)
	return client(ctx, t, narrow, wide, s)
}

func programWaits(program string) waitsClient {
	return func(ctx context.Context, t *target, narrow, wide *topic, s *samples) error {
		return s.run(ctx, program, t.addr, narrow.name, wide.name, fmt.Sprint(wide.partitions, waitRepeats))
	}
}

func franzWaits(ctx context.Context, t *target, narrow, wide *topic, s *samples) error {
	producer, err := t.client(kgo.DefaultProduceTopic(narrow.name), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer producer.Close()
	send := func() error { return producer.ProduceSync(ctx, kgo.StringRecord("x")).FirstErr() }
	for range waitRepeats {
		if err := s.time("one record", send); err != nil {
			return err
		}
	}
	first := make([]*kgo.Record, wide.partitions)
	for i := range first {
		first[i] = &kgo.Record{Topic: wide.name, Partition: int32(i), Value: []byte("x")}
	}
	if err := s.time("first write", func() error { return producer.ProduceSync(ctx, first...).FirstErr() }); err != nil {
		return err
	}
	if err := franzGroupWaits(ctx, t, narrow.name, s); err != nil {
		return err
	}
	if err := franzTransactionWaits(ctx, t, narrow.name, wide.name, s); err != nil {
		return err
	}
	return franzShareWaits(ctx, t, narrow.name, send, s)
}

// franzGroupWaits commits each of the topic's records, and rebalances a classic group with one member.
func franzGroupWaits(ctx context.Context, t *target, topic string, s *samples) error {
	assigned := make(chan struct{}, 1)
	member, err := t.client(kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.Balancers(kgo.RangeBalancer()),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) {
			select {
			case assigned <- struct{}{}:
			default:
			}
		}))
	if err != nil {
		return err
	}
	defer member.Close()
	for range waitRepeats {
		fetches := member.PollRecords(ctx, 1)
		if err := fetches.Err(); err != nil {
			return err
		}
		if err := s.time("offset commit", func() error { return member.CommitRecords(ctx, fetches.Records()...) }); err != nil {
			return err
		}
	}
	<-assigned // it has got records
	rebalance := func() error {
		member.ForceRebalance()
		select {
		case <-assigned:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for range waitRepeats {
		time.Sleep(5 * time.Millisecond) // the member fetches its offsets first
		if err := s.time("rebalance", rebalance); err != nil {
			return err
		}
	}
	return nil
}

// franzTransactionWaits copies each record of a topic in a transaction of its own.
func franzTransactionWaits(ctx context.Context, t *target, from, to string, s *samples) error {
	session, err := kgo.NewGroupTransactSession(t.clientOptions(kgo.TransactionalID(to), kgo.ConsumerGroup(to), kgo.ConsumeTopics(from),
		kgo.DefaultProduceTopic(to), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))...)
	if err != nil {
		return err
	}
	defer session.Close()
	transaction := func() error {
		if err := session.Begin(); err != nil {
			return err
		}
		if err := session.ProduceSync(ctx, kgo.StringRecord("x")).FirstErr(); err != nil {
			return err
		}
		_, err := session.End(ctx, kgo.TryCommit)
		return err
	}
	for range waitRepeats {
		if err := session.PollRecords(ctx, 1).Err(); err != nil {
			return err
		}
		if err := s.time("transaction with offsets", transaction); err != nil {
			return err
		}
	}
	return nil
}

// franzShareWaits acknowledges one job after another. send adds a job to the topic.
func franzShareWaits(ctx context.Context, t *target, topic string, send func() error, s *samples) error {
	worker, err := t.client(kgo.ShareGroup(topic+"-share"), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(10*time.Millisecond))
	if err != nil {
		return err
	}
	defer worker.Close()
	for done := 0; done < waitRepeats; {
		if err := send(); err != nil {
			return err
		}
		// A new share group begins at the end of the topic, so it may miss the first jobs.
		briefly, cancel := context.WithTimeout(ctx, time.Second)
		jobs := worker.PollFetches(briefly).Records()
		cancel()
		if len(jobs) == 0 && ctx.Err() == nil {
			continue
		}
		worker.MarkAcks(kgo.AckAccept, jobs...)
		if err := cmp.Or(ctx.Err(), s.time("share job", func() error { return worker.FlushAcks(ctx) })); err != nil {
			return err
		}
		done++
	}
	return nil
}
