package admin

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/internal/test/rawclient"
	"github.com/iggykafka/gateway/internal/topics/traffic"
	"github.com/iggykafka/gateway/plugin"
)

// metered is a gateway and one connection to it.
type metered struct {
	*testing.T
	url   string
	conn  *rawclient.Conn
	store backend.Backend
}

func startMetered(t *testing.T, opts ...fx.Option) *metered {
	g := &metered{T: t}
	conn, err := net.Dial("tcp", gatewaytest.Start(t, append(opts, gatewaytest.Admin(&g.url), fx.Populate(&g.store))...))
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	g.conn = rawclient.New(conn, "test")
	return g
}

func (g *metered) call(req kmsg.Request) kmsg.Response {
	resp, err := g.conn.Call(req)
	require.NoError(g, err)
	return resp
}

func (g *metered) create(name string, overrides map[string]string) backend.Topic {
	topic, err := g.store.CreateTopic(g.Context(), backend.NewTopic{Name: name, Partitions: 2, Overrides: overrides})
	require.NoError(g, err)
	return topic
}

type produced = kmsg.ProduceRequestTopicPartition

func produceRequest(version int16, t backend.Topic, partitions ...produced) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: version, Acks: -1, Topics: []kmsg.ProduceRequestTopic{{Topic: t.Name, TopicID: t.ID, Partitions: partitions}}}
}

// fetch returns the size of the batches that it gets from partition 0.
func (g *metered) fetch(version int16, t backend.Topic) int64 {
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 8 << 20
	req.Version, req.SessionEpoch = version, -1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: t.Name, TopicID: t.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	if topics := g.call(req).(*kmsg.FetchResponse).Topics; len(topics) > 0 {
		return int64(len(topics[0].Partitions[0].RecordBatches))
	}
	return 0
}

func (g *metered) flow(topic string) traffic.Flow {
	families := scrape(g, g.url)
	of := func(what, direction string) int64 {
		return int64(value(families, "kafka_gateway_topic_"+what+"_total", map[string]string{"topic": topic, "direction": direction}))
	}
	return traffic.Flow{RecordsIn: of("records", "in"), BytesIn: of("bytes", "in"), RecordsOut: of("records", "out"), BytesOut: of("bytes", "out")}
}

type delegating struct{ handler.Handler }

func (delegating) AllowShareGroups() {}

func TestTrafficIsCountedOnEveryPath(t *testing.T) {
	t.Parallel()
	files := func(t *testing.T) fx.Option {
		return gatewaytest.Config(func(c *app.Config) {
			c.Storage.Backend, c.Storage.Dir, c.Mirror.ExemptPlugins = "embedded", t.TempDir(), []string{"handler.Replacement"}
		})
	}
	t.Run("embedded", func(t *testing.T) { startMetered(t, files(t)).testPaths() })
	t.Run("replaced handlers", func(t *testing.T) {
		opts := []fx.Option{files(t)}
		for _, key := range []kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.ShareFetch, kmsg.Key(mirror.ImportKey)} {
			opts = append(opts, fx.Provide(func() handler.Replacement {
				return handler.Replace(key, func(h handler.Handler) handler.Handler { return delegating{h} })
			}))
		}
		startMetered(t, opts...).testPaths()
	})
	iggytest.EachOf(t, []iggytest.Version{iggytest.V010}, func(t *testing.T, start iggytest.Start) {
		startMetered(t, gatewaytest.Iggy(start(t, iggytest.NoFsync()).Address(), "traffic")).testPaths()
	})
}

func (g *metered) testPaths() {
	// The large batch is sent without a copy, from a file or from the Iggy backend's cache.
	for name, v := range map[string]string{"small": "v", "large": strings.Repeat("v", 100_000)} {
		topic, batch := g.create(name, nil), recordtest.Values(v, v, v).Bytes()
		g.call(produceRequest(9, topic, produced{Records: batch}, produced{Partition: 1, Records: batch}))
		g.call(produceRequest(13, topic, produced{Records: batch}))
		unacknowledged := produceRequest(9, topic, produced{Partition: 1, Records: batch})
		unacknowledged.Acks = 0
		require.NoError(g, g.conn.Send(unacknowledged))
		fetched := g.fetch(12, topic) + g.fetch(16, topic)
		require.Equal(g, traffic.Flow{RecordsIn: 12, BytesIn: 4 * int64(len(batch)), RecordsOut: 12, BytesOut: fetched}, g.flow(name), name)
	}

	copied := g.create("copied", map[string]string{mirror.SourceConfig: "source"})
	batches := mirror.AppendGap(recordtest.Values("a", "b", "c").Bytes(), 3, 10)
	for _, want := range []int16{0, kerr.OffsetOutOfRange.Code} {
		resp := g.call(&mirror.ImportRequest{Partitions: []mirror.Import{{TopicID: copied.ID, Source: "source", Batches: batches}}})
		require.Equal(g, want, resp.(*mirror.ImportResponse).Partitions[0].ErrorCode)
	}
	require.Equal(g, traffic.Flow{RecordsIn: 3, BytesIn: int64(len(batches))}, g.flow("copied"))

	jobs := g.create("jobs", nil)
	g.call(produceRequest(9, jobs, produced{Records: recordtest.Values("a", "b", "c").Bytes()}))
	g.call(&kmsg.AlterShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "jobs", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 1}}},
	}})
	shared := g.call(&kmsg.ShareFetchRequest{
		Version: 1, GroupID: new("workers"), MemberID: new("one"), MaxWaitMillis: 30_000, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 100, BatchSize: 100,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: jobs.ID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}).(*kmsg.ShareFetchResponse)
	require.EqualValues(g, 2, g.flow("jobs").RecordsOut, "the first record of the batch is not acquired")
	require.Len(g, shared.Topics[0].Partitions[0].Records, int(g.flow("jobs").BytesOut))
}

func TestOnlyAcceptedAndSentRecordsAreTraffic(t *testing.T) {
	t.Parallel()
	hide := func(_ context.Context, _ handler.Call, r *plugin.Record) error {
		if string(r.Value) == "hidden" {
			return plugin.Reject("hidden")
		}
		return nil
	}
	g := startMetered(t, plugin.New("hide", plugin.Filter{Topics: []string{"*"}, Fetch: hide}))
	orders, batch := g.create("orders", nil), recordtest.Values("shown", "hidden").Bytes()
	corrupt := append(batch[:len(batch)-1:len(batch)-1], 'x')
	g.call(produceRequest(9, orders, produced{Records: recordtest.Values("replaced by the next").Bytes()}, produced{Records: batch},
		produced{Partition: 1, Records: corrupt}, produced{Partition: 2, Records: batch}))
	g.call(produceRequest(9, backend.Topic{Name: "unknown"}, produced{Records: batch}))
	fetched := g.fetch(12, orders)
	require.Equal(t, traffic.Flow{RecordsIn: 2, BytesIn: int64(len(batch)), RecordsOut: 1, BytesOut: fetched}, g.flow("orders"))
	require.NotContains(t, body(t, g.url+"/metrics"), `topic="unknown"`)
}

func TestAThrottledFetchIsNoTraffic(t *testing.T) {
	t.Parallel()
	g := startMetered(t, gatewaytest.Config(func(c *app.Config) { c.Quotas.ConsumerByteRate = 1 }))
	orders := g.create("orders", nil)
	g.call(produceRequest(9, orders, produced{Records: recordtest.Values("v").Bytes()}))
	require.Zero(t, g.fetch(12, orders))
	require.Equal(t, traffic.Flow{RecordsIn: 1, BytesIn: int64(len(recordtest.Values("v").Bytes()))}, g.flow("orders"))
}

func TestTrafficSeriesAreBoundedAndRemoved(t *testing.T) {
	t.Parallel()
	g := startMetered(t, gatewaytest.Config(func(c *app.Config) { c.Metrics.TrafficTopicsMax = 2 }))
	var busiest backend.Topic
	for i, name := range []string{"quiet", "busy", "busiest"} {
		busiest = g.create(name, nil)
		g.call(produceRequest(9, busiest, produced{Records: recordtest.Values(strings.Repeat("v", 100*i)).Bytes()}))
	}
	check := func(omitted int, shown ...string) {
		families := scrape(t, g.url)
		require.EqualValues(t, omitted, value(families, "kafka_gateway_traffic_omitted_topics", nil))
		require.Len(t, families["kafka_gateway_topic_bytes_total"].Metric, 2*len(shown))
		for _, name := range shown {
			require.EqualValues(t, 1, g.flow(name).RecordsIn, name)
		}
	}
	check(1, "busy", "busiest")
	require.NoError(t, g.store.DeleteTopic(t.Context(), busiest.ID))
	check(0, "quiet", "busy")
}
