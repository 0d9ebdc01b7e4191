package franz

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/iggykafka/gateway/clienttest"
)

func TestTransactions(t *testing.T) {
	for name, opts := range map[string][]kgo.Opt{
		"version 2":         nil,
		"version 1":         {kgo.MaxVersions(kversion.V3_7_0())},
		"consumer protocol": {kgo.ServerSideBalancer()},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clienttest.RunTransactions(t, func(_ *testing.T, addr string) clienttest.Transactor {
				return &transactor{client: client{opts: append([]kgo.Opt{kgo.SeedBrokers(addr)}, opts...)}}
			})
		})
	}
}

type transactor struct {
	client   client
	id       string
	producer *kgo.Client
}

func (x *transactor) Init(ctx context.Context, id string) (err error) {
	x.id = id
	if x.producer, err = x.client.connect(kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner())); err == nil {
		_, _, err = x.producer.ProducerID(ctx)
	}
	return err
}

func (x *transactor) Send(ctx context.Context, topic string, values []string) error {
	if err := x.producer.BeginTransaction(); err != nil {
		return err
	}
	var records []*kgo.Record
	for i, value := range values {
		records = append(records, &kgo.Record{Topic: topic, Partition: int32(i % 3), Value: []byte(value)})
	}
	return x.producer.ProduceSync(ctx, records...).FirstErr()
}

func (x *transactor) End(ctx context.Context, commit bool) error {
	return x.producer.EndTransaction(ctx, kgo.TransactionEndTry(commit))
}

// Copy uses a client of its own, because franz-go consumes and produces with the same one.
func (x *transactor) Copy(ctx context.Context, c clienttest.Copy) error {
	session, err := kgo.NewGroupTransactSession(append([]kgo.Opt{
		kgo.TransactionalID(x.id), kgo.ConsumerGroup(c.Group), kgo.ConsumeTopics(c.From), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	}, x.client.opts...)...)
	if err != nil {
		return err
	}
	defer session.Close()
	var copies []*kgo.Record
	for len(copies) < c.Count {
		fetches := session.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		fetches.EachRecord(func(r *kgo.Record) { copies = append(copies, &kgo.Record{Topic: c.To, Value: r.Value}) })
	}
	if err := session.Begin(); err != nil {
		return err
	}
	if err := session.ProduceSync(ctx, copies...).FirstErr(); err != nil {
		return err
	}
	committed, err := session.End(ctx, kgo.TransactionEndTry(c.Commit))
	if err == nil && committed != c.Commit {
		return errors.New("the session aborted the transaction")
	}
	return err
}

func (x *transactor) Close() error {
	if x.producer != nil {
		x.producer.Close()
	}
	return nil
}
