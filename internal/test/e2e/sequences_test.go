package e2e

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/plugin"
)

// sequencer is a producer of transaction version 1 that chooses its own sequences. It writes to
// a gateway whose middleware renames the topic or refuses the request, and whose filter rejects
// the value "bad".
type sequencer struct {
	t        *testing.T
	client   *kgo.Client
	refusing *atomic.Bool
	id       *string
	producer *kmsg.InitProducerIDResponse
}

func eachSequencer(t *testing.T, id *string, test func(*testing.T, sequencer)) {
	for name, storage := range map[string]func(*testing.T) fx.Option{
		"embedded": func(*testing.T) fx.Option { return fx.Options() },
		"iggy":     func(t *testing.T) fx.Option { return gatewaytest.Iggy(iggytest.StandIn(t).Address(), "sequences") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := sequencer{t: t, id: id, refusing: new(atomic.Bool)}
			addr := gatewaytest.Start(t, storage(t), plugin.New("refuse", plugin.Around(s.refuse)),
				plugin.New("check", plugin.Filter{Topics: []string{"*"}, Produce: func(_ context.Context, _ handler.Call, r *plugin.Record) error {
					if string(r.Value) == "bad" {
						return plugin.Reject("bad value")
					}
					return nil
				}}))
			var err error
			s.client, err = kgo.NewClient(kgo.SeedBrokers(addr), kgo.MaxVersions(kversion.V3_7_0()))
			require.NoError(t, err)
			defer s.client.Close()
			_, err = kadm.NewClient(s.client).CreateTopic(t.Context(), 1, 1, map[string]*string{"max.message.bytes": new("500")}, "tenant.t")
			require.NoError(t, err)
			s.producer, err = (&kmsg.InitProducerIDRequest{TransactionalID: id, TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1}).RequestWith(t.Context(), s.client)
			require.NoError(t, err)
			require.Zero(t, s.producer.ErrorCode)
			test(t, s)
		})
	}
}

func (s sequencer) refuse(ctx context.Context, _ handler.Call, req *kmsg.ProduceRequest, next plugin.Next[*kmsg.ProduceResponse]) (*kmsg.ProduceResponse, error) {
	if s.refusing.Swap(false) {
		refused := []kmsg.ProduceResponseTopicPartition{{ErrorCode: kerr.NotEnoughReplicas.Code}}
		return &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Topic: "t", Partitions: refused}}}, nil
	}
	req.Topics[0].Topic = "tenant.t"
	resp, err := next(ctx)
	if err == nil {
		resp.Topics[0].Topic = "t"
	}
	return resp, err
}

func (s sequencer) send(sequence int32, value string, want error) {
	s.t.Helper()
	batch := recordtest.Values(value).From(s.producer.ProducerID, s.producer.ProducerEpoch, sequence)
	if s.id != nil {
		batch = batch.Transactional()
	}
	s.refusing.Store(want == kerr.NotEnoughReplicas)
	topic := kmsg.ProduceRequestTopic{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.Bytes()}}}
	resp, err := (&kmsg.ProduceRequest{TransactionID: s.id, Acks: -1, Topics: []kmsg.ProduceRequestTopic{topic}}).RequestWith(s.t.Context(), s.client)
	require.NoError(s.t, err)
	require.Equal(s.t, want, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

// aborted runs send in a transaction, and aborts it.
func (s sequencer) aborted(send func()) {
	s.t.Helper()
	add := kmsg.AddPartitionsToTxnRequest{
		TransactionalID: *s.id, ProducerID: s.producer.ProducerID, ProducerEpoch: s.producer.ProducerEpoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "tenant.t", Partitions: []int32{0}}},
	}
	for code := kerr.ConcurrentTransactions.Code; code != 0; {
		require.Equal(s.t, kerr.ConcurrentTransactions.Code, code)
		added, err := add.RequestWith(s.t.Context(), s.client)
		require.NoError(s.t, err)
		code = added.Topics[0].Partitions[0].ErrorCode
	}
	send()
	ended, err := (&kmsg.EndTxnRequest{TransactionalID: *s.id, ProducerID: add.ProducerID, ProducerEpoch: add.ProducerEpoch}).RequestWith(s.t.Context(), s.client)
	require.NoError(s.t, err)
	require.Zero(s.t, ended.ErrorCode)
}

func TestNoBatchOvertakesOneThatMiddlewareRefused(t *testing.T) {
	t.Parallel()
	eachSequencer(t, nil, func(_ *testing.T, s sequencer) {
		s.send(0, "a", kerr.NotEnoughReplicas)
		s.send(1, "b", kerr.NotEnoughReplicas)
		s.send(0, "a", nil)
		s.send(1, "b", nil)

		s.send(0, "a", kerr.NotEnoughReplicas) // a late copy, from a closed connection
		s.send(2, "c", nil)
	})
}

func TestRefusedBatchDoesNotFailTheNextTransaction(t *testing.T) {
	t.Parallel()
	eachSequencer(t, new("id"), func(_ *testing.T, s sequencer) {
		s.aborted(func() {
			s.send(0, "a", kerr.NotEnoughReplicas)
			s.send(1, "b", kerr.NotEnoughReplicas)
		})
		s.aborted(func() {
			s.send(2, "c", nil)
			s.send(3, strings.Repeat("x", 600), kerr.MessageTooLarge)
			s.send(4, "d", kerr.OutOfOrderSequenceNumber) // the producer may still split the batch
		})
		s.aborted(func() { s.send(4, "bad", kerr.InvalidRecord) })
		s.aborted(func() {
			s.send(6, "f", kerr.OutOfOrderSequenceNumber) // 5 was not rejected
			s.send(5, "e", nil)
			s.send(6, "bad", kerr.InvalidRecord)
		})
		s.aborted(func() { // this time the producer uses the rejected sequence again
			s.send(6, "f", kerr.NotEnoughReplicas)
			s.send(7, "g", kerr.NotEnoughReplicas)
			s.send(6, "f", nil)
			s.send(7, "g", kerr.NotEnoughReplicas)
		})
		s.aborted(func() { s.send(8, "h", nil) })
	})
}

// The open transaction has only the old topic, so no marker ever reaches the new one.
func TestTransactionsAfterTheirTopicWasRecreated(t *testing.T) {
	t.Parallel()
	eachSequencer(t, new("a"), func(t *testing.T, s sequencer) {
		s.aborted(func() {
			s.send(0, "before", nil)
			admin := kadm.NewClient(s.client)
			_, err := admin.DeleteTopic(t.Context(), "tenant.t")
			require.NoError(t, err)
			_, err = admin.CreateTopic(t.Context(), 1, 1, nil, "tenant.t")
			require.NoError(t, err)
			s.send(1, "refused", kerr.InvalidTxnState)
			s.send(2, "refused", kerr.InvalidTxnState)
		})
		s.aborted(func() { s.send(3, "stored", nil) })
		s.aborted(func() { s.send(4, "stored", nil) })
	})
}
