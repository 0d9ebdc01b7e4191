package features

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/IBM/sarama"
	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/segmentio/kafka-go"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/test/fetchtest"
)

// patience is how long a client may take for a record.
const patience = time.Minute

// gappy answers reads as the backend does that finds messages and gaps in a log:
// gaps that have records behind them belong to their batches, and those between
// reads are made by AppendGap. All other methods are those of a store whose log is
// as long.
type gappy struct {
	backend.Backend
	// The log has a batch up to offset 4, a gap, a batch of two records at resumes, and a gap of two offsets.
	first, second []byte
	resumes       int64
}

func newGappy(t *testing.T, resumes int64) *gappy {
	var b message.Batcher
	build := func(from int64, messages ...message.Message) []byte {
		out, done := b.Append(nil, messages, message.Want{From: from, MaxBytes: math.MaxInt32})
		require.Equal(t, len(messages), done.Messages)
		return out
	}
	return &gappy{
		first:   build(0, unreadable(0), native(1, "a", 1), unreadable(2), native(3, "b", 1), unreadable(4)),
		second:  build(resumes, native(resumes, "c", 1), native(resumes+1, "d", 1)),
		resumes: resumes,
	}
}

func (g *gappy) end() int64 { return g.resumes + 4 }

// Read answers one batch or one gap at a time.
func (g *gappy) Read(_ context.Context, r backend.Read) ([]byte, backend.Bounds, error) {
	bounds := backend.Bounds{End: g.end()}
	switch o := r.Offset; {
	case o < 5:
		return bytes.Clone(g.first), bounds, nil
	case o < g.resumes:
		return message.AppendGap(nil, o, g.resumes-1), bounds, nil
	case o < g.resumes+2:
		return bytes.Clone(g.second), bounds, nil
	case o < g.end():
		return message.AppendGap(nil, o, g.end()-1), bounds, nil
	}
	return nil, bounds, nil
}

// createTopic creates the topic in the store, and makes its log as long as the one that Read serves.
func (g *gappy) createTopic(t *testing.T) {
	topic, err := g.CreateTopic(t.Context(), backend.NewTopic{Name: "gaps", Partitions: 1})
	require.NoError(t, err)
	for left := g.end(); left > 0; left -= math.MaxInt32 {
		batch, _, err := record.Parse(message.AppendGap(nil, 0, min(left, math.MaxInt32)-1))
		require.NoError(t, err)
		require.NoError(t, g.Append(t.Context(), []backend.Append{{Partition: backend.Partition{Topic: topic.ID}, Batch: batch}})[0].Err)
	}
}

// Clients pass over gaps wherever they are: in front of the records of a batch,
// between and behind them, and those that AppendGap fills. A wide gap has more
// offsets than a batch can span.
func TestClientsPassOverGaps(t *testing.T) {
	t.Parallel()
	for width, resumes := range map[string]int64{"narrow": 8, "wide": 3 << 31} {
		t.Run(width, func(t *testing.T) {
			t.Parallel()
			g := newGappy(t, resumes)
			addr := gatewaytest.Start(t, fx.Decorate(func(b backend.Backend) backend.Backend { g.Backend = b; return g }))
			g.createTopic(t)
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			defer cancel()
			want := []string{"a@1", "b@3", fmt.Sprint("c@", resumes), fmt.Sprint("d@", resumes+1)}
			for name, consume := range map[string]gapReader{
				"franz-go": readGapsFranz, "sarama": readGapsSarama, "kafka-go": readGapsKafkaGo,
				"as Java, with placeholders": readGapsAsJava(10), "as Java, with markers": readGapsAsJava(12),
			} {
				var got []string
				for _, one := range consume(t, ctx, addr) {
					got = append(got, fmt.Sprintf("%s@%d", one.record.Value, one.offset))
				}
				require.Equal(t, want, got, name)
			}
		})
	}
}

type gapReader func(t *testing.T, ctx context.Context, addr string) []logged

// readGapsAsJava reads to the end of the log with a version of Fetch.
func readGapsAsJava(version int16) gapReader {
	return func(t *testing.T, ctx context.Context, addr string) (got []logged) {
		versions := kversion.Stable()
		versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), version)
		c, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.MaxVersions(versions))
		require.NoError(t, err)
		defer c.Close()
		for at, end := int64(0), int64(1); at < end; {
			partition := kmsg.NewFetchRequestTopicPartition()
			partition.FetchOffset, partition.PartitionMaxBytes = at, 1<<20
			request := kmsg.NewPtrFetchRequest()
			request.Topics = []kmsg.FetchRequestTopic{{Topic: "gaps", Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
			response, err := request.RequestWith(ctx, c.SeedBrokers()[0])
			require.NoError(t, err)
			fetched := &response.Topics[0].Partitions[0]
			records, err := fetchtest.Records(fetched.RecordBatches, at)
			require.NoError(t, err)
			for _, r := range records {
				got = append(got, logged{r.Offset, message.Record{Value: r.Value}})
			}
			_, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: at}, fetched, kgo.DefaultDecompressor(), nil)
			require.Greater(t, next, at)
			at, end = next, fetched.HighWatermark
		}
		return got
	}
}

const readable = 4

func readGapsFranz(t *testing.T, ctx context.Context, addr string) (got []logged) {
	c, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumeTopics("gaps"))
	require.NoError(t, err)
	defer c.Close()
	for len(got) < readable {
		fetches := c.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, logged{r.Offset, message.Record{Value: r.Value}}) })
	}
	return got
}

func readGapsSarama(t *testing.T, ctx context.Context, addr string) (got []logged) {
	c, err := sarama.NewConsumer([]string{addr}, sarama.NewConfig())
	require.NoError(t, err)
	defer c.Close()
	p, err := c.ConsumePartition("gaps", 0, sarama.OffsetOldest)
	require.NoError(t, err)
	defer p.Close()
	for len(got) < readable {
		select {
		case m := <-p.Messages():
			got = append(got, logged{m.Offset, message.Record{Value: m.Value}})
		case <-ctx.Done():
			t.Fatal(ctx.Err())
		}
	}
	return got
}

func readGapsKafkaGo(t *testing.T, ctx context.Context, addr string) (got []logged) {
	r := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{addr}, Topic: "gaps", Partition: 0, MinBytes: 1, MaxBytes: 1 << 20})
	defer r.Close()
	for len(got) < readable {
		m, err := r.ReadMessage(ctx)
		require.NoError(t, err)
		got = append(got, logged{m.Offset, message.Record{Value: m.Value}})
	}
	return got
}

// logged is a record with its offset.
type logged struct {
	offset int64
	record message.Record
}

// native is a message of an Iggy client.
func native(offset int64, payload string, serverMS int64) message.Message {
	m := message.Message{Payload: []byte(payload)}
	m.Header.Offset, m.Header.Timestamp = uint64(offset), uint64(serverMS)*1000
	m.Header.OriginTimestamp = m.Header.Timestamp - 5_000_000
	return m
}

// unreadable is a message of a layout that there is none of.
func unreadable(offset int64) message.Message {
	m := native(offset, "?", 1)
	m.UserHeaders = iggcon.GetHeadersBytes([]iggcon.HeaderEntry{{
		Key: iggcon.HeaderKey{Kind: iggcon.String, Value: []byte("kafka.v")}, Value: iggcon.HeaderValue{Kind: iggcon.Raw, Value: []byte{99}},
	}})
	return m
}
