package clienttest

import (
	"context"
	"encoding/hex"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

// StartRefusing runs a gateway that returns a retriable error for the first Produce request of
// each partition, as during a short outage. It returns the address.
func (s Storage) StartRefusing(t testing.TB) string {
	type partition struct {
		topic   string
		topicID [16]byte
		index   int32
	}
	var seen sync.Map
	refuse := func(ctx context.Context, _ handler.Call, req *kmsg.ProduceRequest, next plugin.Next[*kmsg.ProduceResponse]) (*kmsg.ProduceResponse, error) {
		resp, first := kmsg.NewPtrProduceResponse(), false
		for _, asked := range req.Topics {
			refused := kmsg.ProduceResponseTopic{Topic: asked.Topic, TopicID: asked.TopicID}
			for _, p := range asked.Partitions {
				_, again := seen.LoadOrStore(partition{asked.Topic, asked.TopicID, p.Partition}, true)
				first = first || !again
				result := kmsg.NewProduceResponseTopicPartition()
				result.Partition, result.ErrorCode, result.BaseOffset = p.Partition, kerr.NotLeaderForPartition.Code, -1
				refused.Partitions = append(refused.Partitions, result)
			}
			resp.Topics = append(resp.Topics, refused)
		}
		if !first {
			return next(ctx)
		}
		time.Sleep(refusalDelay)
		return resp, nil
	}
	return s.startWithOutage(t, plugin.Around(refuse))
}

// refusalDelay is how long a refusal takes. The producer sends its next batches meanwhile.
const refusalDelay = 200 * time.Millisecond

func (s Storage) startWithOutage(t testing.TB, parts ...any) string {
	return s.startWith(t, plugin.New("outage", parts...),
		gatewaytest.Config(func(c *app.Config) { c.Message.MaxBytes = 8 << 20 }))
}

// StartRefusingInStore is like [Storage.StartRefusing], but the store refuses, and requests overlap. The
// next batches thus reach the store before the handler knows of the refusal.
func (s Storage) StartRefusingInStore(t testing.TB) string {
	return s.startWithOutage(t, plugin.Concurrent,
		plugin.BackendDecorator(func(next backend.Backend) backend.Backend { return &refusingStore{Backend: next} }))
}

// refusingStore refuses the first append to each partition.
type refusingStore struct {
	backend.Backend
	seen sync.Map // of backend.Partition
}

func (s *refusingStore) Append(ctx context.Context, batches []backend.Append) []backend.Appended {
	first := false
	for _, b := range batches {
		_, again := s.seen.LoadOrStore(b.Partition, true)
		first = first || !again
	}
	if !first {
		return s.Backend.Append(ctx, batches)
	}
	backend.Queued(ctx)
	time.Sleep(refusalDelay)
	return slices.Repeat([]backend.Appended{{Err: backend.ErrUnavailable}}, len(batches))
}

// refusedScenario refuses a new producer's first batches while later ones are in flight. Each
// record must be stored once, and in order.
func refusedScenario(r *run) {
	r.needOwnGateway()
	path := func(name string, start func(Storage, testing.TB) string) {
		r.Run(name, func(t *testing.T) {
			r := *r
			r.T = t
			r.connectTo(start(r.storage.Lasting(t), t))
			produceThroughRefusals(&r)
		})
	}
	path("serial", Storage.StartRefusing)
	path("overlapping", Storage.StartRefusingInStore)
}

func produceThroughRefusals(r *run) {
	name, sent := r.topic("refused"), records(start())
	for i := range sent {
		sent[i].Value = make([]byte, 4000) // several batches for each partition, with every library's defaults
	}
	// librdkafka sends a partition's next batch only while fewer than five of its records are in
	// flight. Two of these do not fit in one batch, and some partition gets two.
	for i := range 4 {
		sent[i].Value = make([]byte, 600_000)
	}
	require.NoError(r, r.client.Produce(r.ctx, name, "none", sent), "produce")

	require.EqualValues(r, len(sent), sum(r.Ends(r, name)), "stored records")
	stored, _ := r.Read(r, name, len(sent))
	requireRecords(r, sent, stored, Traits{UnorderedHeaders: r.traits.UnorderedHeaders})
	last := map[int32]int{}
	for _, record := range stored {
		if record.Key != nil && !r.traits.NotIdempotent {
			require.GreaterOrEqual(r, record.index(), last[record.Partition], "the order in partition %d", record.Partition)
			last[record.Partition] = record.index()
		}
	}
}

func sum(offsets Offsets) (total int64) {
	for _, offset := range offsets {
		total += offset
	}
	return total
}

// ReusesSequences marks a library that uses the sequences of a request again if any of its
// partitions fails. Every broker takes the next batch of another partition for a duplicate, so
// such requests are not tested.
type ReusesSequences struct{ Transactor }

// refusedInTransaction aborts transactions in which a batch was too large. The producer's next
// transaction must commit, whether or not the partition knew the producer.
func refusedInTransaction(ctx context.Context, t *testing.T, o Observer, producer Transactor) {
	topic, limit := Unique(t, "small"), "1000"
	_, err := o.Admin.CreateTopic(ctx, 3, 1, map[string]*string{"max.message.bytes": &limit}, topic)
	require.NoError(t, err)
	o.AwaitPartitions(t, topic, 3)
	tooLarge := hex.EncodeToString(large()[:2000]) // no codec shrinks it enough
	require.NoError(t, producer.Init(ctx, Unique(t, "id")))
	var committed []string
	rounds := [][]string{{tooLarge}, {tooLarge}, {"aborted", tooLarge}, {tooLarge}}
	if _, ok := producer.(ReusesSequences); ok {
		rounds = rounds[:2]
	}
	for round, values := range rounds {
		require.Error(t, producer.Send(ctx, topic, values))
		require.NoError(t, producer.End(ctx, false), "abort")
		next := numbered("next")[:len(values)]
		require.NoError(t, producer.Send(ctx, topic, next), "the transaction after refusal %d", round+1)
		require.NoError(t, producer.End(ctx, true), "commit")
		committed = slices.Concat(committed, next)
		require.ElementsMatch(t, committed, o.ReadCommitted(t, topic))
	}
}
