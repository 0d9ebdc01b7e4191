package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// This file has the loads of the command clients that use transactions. Their producers are franz-go's.

// transactionalCopies has applications that each copy ten records from a topic to the same topic, so that
// their input never ends.
func transactionalCopies(s *site, applications int) ([]operation, error) {
	names := make([]string, applications)
	for i := range names {
		names[i] = newTopicName()
	}
	if err := s.createTopics(1, names...); err != nil {
		return nil, err
	}
	s.onClose(&kmsg.DeleteGroupsRequest{Version: 2, Groups: names})
	steps, err := s.clients(applications, func(i int, c *conn) (step, error) {
		session, err := kgo.NewGroupTransactSession(s.target.clientOptions(
			kgo.TransactionalID(names[i]), kgo.ConsumerGroup(names[i]), kgo.ConsumeTopics(names[i]),
			kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableClientMetrics(),
		)...)
		if err != nil {
			return nil, err
		}
		s.background.Go(func() {
			<-s.ctx.Done()
			session.Close()
		})
		return func() error { return copyOnce(s.ctx, session) }, c.do(produceRequest(names[i], 0, jsonBatch(10)))
	})
	return single(fmt.Sprintf("transaction with offsets, %d applications", applications), steps...), err
}

func copyOnce(ctx context.Context, session *kgo.GroupTransactSession) error {
	fetches := session.PollFetches(ctx)
	if err := fetches.Err(); err != nil {
		return err
	}
	if err := session.Begin(); err != nil {
		return err
	}
	if err := session.ProduceSync(ctx, fetches.Records()...).FirstErr(); err != nil {
		return err
	}
	committed, err := session.End(ctx, kgo.TryCommit)
	if err == nil && !committed {
		return errors.New("the transaction was aborted")
	}
	return err
}

// abortedReads reads from random offsets of a partition that is full of aborted transactions.
func abortedReads(s *site, transactions int) ([]operation, error) {
	topic, err := s.topic(1)
	if err != nil {
		return nil, err
	}
	var producers errgroup.Group
	for _, n := range spread(int64(transactions), min(transactions, 50)) {
		producers.Go(func() error { return abortMany(s.ctx, s.target, topic, n) })
	}
	if err := producers.Wait(); err != nil {
		return nil, err
	}
	steps, err := s.clients(4, func(_ int, c *conn) (step, error) {
		req := fetchRequest(topic, 0, 1, noSession)
		req.IsolationLevel = 1 // read_committed
		return func() error {
			req.Topics[0].Partitions[0].FetchOffset = rand.Int64N(int64(transactions)) // the markers take as many offsets again
			return c.do(req)
		}, nil
	})
	return single("Fetch of 64 KiB of aborted transactions", steps...), err
}

func abortMany(ctx context.Context, t *target, topic string, transactions int64) error {
	producer, err := t.client(kgo.TransactionalID(newTopicName()), kgo.DefaultProduceTopic(topic), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer producer.Close()
	for range transactions {
		if err := producer.BeginTransaction(); err != nil {
			return err
		}
		if err := producer.ProduceSync(ctx, smallRecordFor(0)).FirstErr(); err != nil {
			return err
		}
		if err := producer.EndTransaction(ctx, kgo.TryAbort); err != nil {
			return err
		}
	}
	return nil
}
