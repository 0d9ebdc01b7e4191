package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

// site is one address and one store, served by one gateway after another.
type site struct {
	t       *testing.T
	address string
	storage fx.Option
	data    string          // the directory to back up
	server  iggytest.Server // nil with the embedded store
}

func embeddedSite(t *testing.T) *site {
	s := &site{t: t, address: porttest.Address(t), data: t.TempDir()}
	s.storage = gatewaytest.Config(func(c *app.Config) { c.Storage.Backend, c.Storage.Dir = "embedded", s.data })
	return s
}

func iggySite(t *testing.T) *site {
	server := iggytest.Real(t, iggytest.NoFsync())
	return &site{t: t, address: porttest.Address(t), data: server.Data(), server: server, storage: gatewaytest.Iggy(server.Address(), "kafka")}
}

// run serves for the length of a subtest.
func (s *site) run(name string, test func(*testing.T, *kgo.Client), opts ...fx.Option) {
	require.True(s.t, s.t.Run(name, func(t *testing.T) {
		listen := gatewaytest.Config(func(c *app.Config) { c.Server.Listen = s.address })
		gatewaytest.Start(t, append(opts, s.storage, listen)...)
		test(t, s.client(t, kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation(), kgo.RecordPartitioner(kgo.ManualPartitioner())))
	}))
}

func (s *site) client(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.address), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.FetchMaxWait(50*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

// copy replaces a directory while nothing runs.
func (s *site) copy(from, to string) {
	if s.server != nil {
		s.server.Stop()
		defer s.server.Start()
	}
	require.NoError(s.t, os.RemoveAll(to))
	require.NoError(s.t, os.CopyFS(to, os.DirFS(from)))
}

func produceValues(t *testing.T, client *kgo.Client, values ...string) {
	for _, v := range values {
		require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord(v)).FirstErr())
	}
}

// consumeUntil returns "offset=value" of each record, and "back to offset" for each
// truncation that the consumer reports, up to the record with the given value.
func consumeUntil(t *testing.T, consumer *kgo.Client, last string) (seen []string) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for done := false; !done; {
		fetches := consumer.PollFetches(ctx)
		require.NoError(t, ctx.Err(), "seen so far: %v", seen)
		fetches.EachError(func(_ string, _ int32, err error) {
			if loss := (*kgo.ErrDataLoss)(nil); errors.As(err, &loss) {
				seen = append(seen, fmt.Sprint("back to ", loss.ResetTo))
			}
		})
		for r := range fetches.RecordsAll() {
			seen, done = append(seen, fmt.Sprintf("%d=%s", r.Offset, r.Value)), string(r.Value) == last
		}
	}
	return seen
}

// The log grows past the consumer's position before the consumer returns, so only
// the epochs can tell it that it would skip records.
func TestConsumerDetectsARestore(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(*testing.T) *site{"embedded": embeddedSite, "iggy": iggySite} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, backup := open(t), t.TempDir()
			consumer := s.client(t, kgo.ConsumeTopics("t"))
			step := func(want []string, values ...string) func(*testing.T, *kgo.Client) {
				return func(t *testing.T, producer *kgo.Client) {
					produceValues(t, producer, values...)
					consumer.ResumeFetchTopics("t")
					require.Equal(t, want, consumeUntil(t, consumer, values[len(values)-1]))
					consumer.PauseFetchTopics("t")
				}
			}
			s.run("fresh", step([]string{"0=a", "1=b"}, "a", "b"))
			s.copy(s.data, backup)
			s.run("restarted", step([]string{"2=c"}, "c"))
			s.copy(backup, s.data)
			s.run("restored", step([]string{"back to 2", "2=x", "3=y"}, "x", "y"))
			s.copy(backup, s.data)
			s.run("restored again", step([]string{"back to 2", "2=p", "3=q", "4=r"}, "p", "q", "r"))
		})
	}
}

// librdkafka ignores the metadata of a topic whose epoch is below the last one under that name.
func TestEpochOfARecreatedTopicNeverGoesBack(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(*testing.T) *site{"embedded": embeddedSite, "iggy": func(t *testing.T) *site {
		return &site{t: t, address: porttest.Address(t), storage: gatewaytest.Iggy(iggytest.StandIn(t).Address(), "kafka")}
	}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, seen := open(t), int32(0)
			use := func(t *testing.T) {
				client := s.client(t, kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
				produceValues(t, client, "a")
				c := newEpochClient(t, client)
				epoch := c.topic.Partitions[0].LeaderEpoch
				require.GreaterOrEqual(t, epoch, seen)
				require.Contains(t, c.batchEpochs(0, epoch, -1), epoch)
				seen = epoch
			}
			remove := func(t *testing.T, client *kgo.Client) {
				_, err := kadm.NewClient(client).DeleteTopic(t.Context(), "t")
				require.NoError(t, err)
			}
			s.run("fresh", func(t *testing.T, _ *kgo.Client) { use(t) })
			s.run("recreated after a restart", func(t *testing.T, client *kgo.Client) {
				use(t)
				require.Positive(t, seen)
				remove(t, client)
				use(t)
				remove(t, client)
			})
			s.run("deleted before a restart", func(t *testing.T, _ *kgo.Client) { use(t) })
		})
	}
}

// epochClient sends the requests that carry epochs, for partition 0 of topic t.
type epochClient struct {
	*testing.T
	broker *kgo.Broker
	topic  kadm.TopicDetail
}

func newEpochClient(t *testing.T, client *kgo.Client) epochClient {
	topics, err := kadm.NewClient(client).ListTopics(t.Context(), "t")
	require.NoError(t, err)
	return epochClient{t, client.SeedBrokers()[0], topics["t"]}
}

func (c epochClient) describedEpoch() int32 {
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "t"}}
	resp, err := req.RequestWith(c.Context(), c.broker)
	require.NoError(c, err)
	return resp.Topics[0].Partitions[0].LeaderEpoch
}

func (c epochClient) fetch(offset int64, current, last int32) kmsg.FetchResponseTopicPartition {
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.CurrentLeaderEpoch, p.LastFetchedEpoch, p.PartitionMaxBytes = offset, current, last, 1<<20
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", TopicID: c.topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := req.RequestWith(c.Context(), c.broker)
	require.NoError(c, err)
	return resp.Topics[0].Partitions[0]
}

func (c epochClient) batchEpochs(offset int64, current, last int32) (epochs []int32) {
	for rest := c.fetch(offset, current, last).RecordBatches; len(rest) > 0; {
		b, after, err := record.Parse(rest)
		require.NoError(c, err)
		epochs, rest = append(epochs, b.LeaderEpoch), after
	}
	return epochs
}

// epochResult is an error code, an epoch and an offset.
type epochResult struct {
	code   int16
	epoch  int32
	offset int64
}

func (c epochClient) list(timestamp int64, current int32) epochResult {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: timestamp, CurrentLeaderEpoch: current}}}}
	resp, err := req.RequestWith(c.Context(), c.broker)
	require.NoError(c, err)
	p := resp.Topics[0].Partitions[0]
	return epochResult{p.ErrorCode, p.LeaderEpoch, p.Offset}
}

func (c epochClient) end(epoch, current int32) epochResult {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{LeaderEpoch: epoch, CurrentLeaderEpoch: current}}}}
	resp, err := req.RequestWith(c.Context(), c.broker)
	require.NoError(c, err)
	p := resp.Topics[0].Partitions[0]
	return epochResult{p.ErrorCode, p.LeaderEpoch, p.EndOffset}
}

// opaque is a wrapper without Unwrap.
type opaque struct{ backend.Backend }

func TestEpochsInResponses(t *testing.T) {
	t.Parallel()
	s := embeddedSite(t)
	s.run("fresh", func(t *testing.T, client *kgo.Client) { produceValues(t, client, "a", "b") })
	s.run("restarted", func(t *testing.T, client *kgo.Client) {
		produceValues(t, client, "c")
		c := newEpochClient(t, client)
		epoch := c.topic.Partitions[0].LeaderEpoch
		require.Positive(t, epoch)
		require.Equal(t, epoch, c.describedEpoch())
		for believed, want := range map[int32]*kerr.Error{0: kerr.FencedLeaderEpoch, epoch + 1: kerr.UnknownLeaderEpoch} {
			require.Equal(t, want.Code, c.fetch(0, believed, -1).ErrorCode)
			require.Equal(t, epochResult{want.Code, -1, -1}, c.list(-1, believed))
			require.Equal(t, epochResult{want.Code, -1, -1}, c.end(0, believed))
		}
		require.Equal(t, []int32{0, 0, epoch}, c.batchEpochs(0, epoch, -1))
		require.Equal(t, []int32{epoch}, c.batchEpochs(2, -1, 0))
		for offset, last := range map[int64]int32{3: 0, 1: epoch - 1} {
			diverged := c.fetch(offset, epoch, last)
			require.Equal(t, epochResult{0, 0, 2}, epochResult{diverged.ErrorCode, diverged.DivergingEpoch.Epoch, diverged.DivergingEpoch.EndOffset})
			require.Empty(t, diverged.RecordBatches)
			require.EqualValues(t, 3, diverged.HighWatermark)
		}
		require.Equal(t, epochResult{0, epoch, 3}, c.list(-1, epoch))
		require.Equal(t, epochResult{0, 0, 0}, c.list(-2, epoch))
		require.Equal(t, epochResult{0, 0, 2}, c.end(epoch-1, epoch))
		require.Equal(t, epochResult{0, epoch, 3}, c.end(epoch, -1))
		require.Equal(t, epochResult{0, -1, -1}, c.end(epoch+1, epoch))

		admin := kadm.NewClient(client)
		_, err := admin.CreateTopic(t.Context(), 2, 1, nil, "new")
		require.NoError(t, err)
		all, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), c.broker)
		require.NoError(t, err)
		require.Equal(t, []int32{epoch, epoch}, []int32{all.Topics[0].Partitions[1].LeaderEpoch, all.Topics[1].Partitions[0].LeaderEpoch})
	})
	s.run("behind a wrapper without Unwrap", func(t *testing.T, client *kgo.Client) {
		c := newEpochClient(t, client)
		epoch := c.topic.Partitions[0].LeaderEpoch
		require.Positive(t, epoch)
		require.Positive(t, c.batchEpochs(0, epoch, -1)[2])
		require.Equal(t, epochResult{0, 0, 2}, c.end(0, epoch))
	}, fx.Decorate(func(b backend.Backend) backend.Backend { return opaque{b} }))
}
