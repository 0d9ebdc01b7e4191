package iggy

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/retention"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/handlers/fetch"
	"github.com/iggykafka/gateway/handlers/listoffsets"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
	"github.com/iggykafka/gateway/internal/test/simnet"
	"github.com/iggykafka/gateway/internal/test/tier"
)

// All times in this file are those of a synctest bubble.

// cost is what has been read from Iggy, apart from the journal.
type cost struct{ polls, descriptions, lists, bytes int64 }

func (c cost) requests() int64 { return c.polls + c.descriptions + c.lists }

// meteredDriver adds up the cost of reads, and delays their responses.
type meteredDriver struct {
	driver.Driver
	journal string // its stream

	mu    sync.Mutex
	cost  cost
	delay time.Duration
}

func (d *meteredDriver) charge(stream string, requests *int64, bytes int64) {
	if stream == d.journal {
		return
	}
	d.mu.Lock()
	*requests++
	d.cost.bytes += bytes
	delay := d.delay
	d.mu.Unlock()
	time.Sleep(delay)
}

// take returns the cost since the last call, and sets the delay.
func (d *meteredDriver) take(delay time.Duration) (c cost) {
	d.mu.Lock()
	defer d.mu.Unlock()
	c, d.cost, d.delay = d.cost, cost{}, delay
	return c
}

func (d *meteredDriver) Topics(ctx context.Context, stream string) ([]driver.TopicInfo, error) {
	topics, err := d.Driver.Topics(ctx, stream)
	d.charge(stream, &d.cost.lists, 350*int64(len(topics)))
	return topics, err
}

func (d *meteredDriver) Topic(ctx context.Context, t driver.Topic) (driver.TopicDetails, error) {
	details, err := d.Driver.Topic(ctx, t)
	d.charge(t.Stream, &d.cost.descriptions, 40*int64(len(details.Partitions)))
	return details, err
}

func (d *meteredDriver) Poll(ctx context.Context, t driver.Topic, partition uint32, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	polled, err := d.Driver.Poll(ctx, t, partition, from, count)
	d.charge(t.Stream, &d.cost.polls, bounds.ResponseSize(polled.Messages))
	return polled, err
}

// wideTopic is a store with the topic "t" and perhaps others, on a fake Iggy in the same bubble.
type wideTopic struct {
	*box
	gateway *simnet.Process
	meter   *meteredDriver
	ids     []backend.Partition
	names   []string // of their topics
}

func newWideTopic(t *testing.T, partitions int32, overrides map[string]string, opts ...iggytest.Option) *wideTopic {
	network := simnet.New(1, 50*time.Microsecond, 0)
	defaults := []iggytest.Option{iggytest.At(iggytest.ClusterVersion()), iggytest.On(network.Process(netip.MustParseAddr("10.0.0.1")))}
	server := iggytest.StandIn(t, append(defaults, opts...)...)
	w := &wideTopic{box: &box{TB: t, server: server, cfg: configFor(server)}, gateway: network.Process(netip.MustParseAddr("10.0.0.2"))}
	t.Cleanup(w.close)
	w.restart()
	w.add("t", partitions, overrides)
	return w
}

func (w *wideTopic) add(name string, partitions int32, overrides map[string]string) {
	topic, err := w.store.CreateTopic(w.Context(), backend.NewTopic{Name: name, Partitions: partitions, Overrides: overrides})
	require.NoError(w, err)
	for i := range partitions {
		w.ids, w.names = append(w.ids, backend.Partition{Topic: topic.ID, Index: i}), append(w.names, name)
	}
}

func (w *wideTopic) restart() {
	w.close()
	configs, err := topicconfig.NewCatalog(nil)
	require.NoError(w, err)
	w.meter = &meteredDriver{journal: w.cfg.InternalStream}
	w.store = New(w.cfg, configs, Options{
		network: w.gateway, skipChecks: true, skipCleanup: true,
		dial: func(ctx context.Context, cfg Config, opts Options) (_ driver.Driver, err error) {
			w.meter.Driver, err = dial(ctx, cfg, opts)
			return w.meter, err
		},
	})
	require.NoError(w, w.store.Start(w.Context()))
}

// fill appends batches with the same keys to every partition.
func (w *wideTopic) fill(batches, keys, valueBytes int) {
	records := make([]recordtest.Record, keys)
	for i := range records {
		records[i] = recordtest.Record{Key: fmt.Append(nil, i), Value: make([]byte, valueBytes)}
	}
	for range batches {
		var appends []backend.Append
		for _, id := range w.ids {
			appends = append(appends, backend.Append{Partition: id, Batch: recordtest.New(records...).At(time.Now().UnixMilli()).Batch(w)})
		}
		for _, result := range w.store.Append(w.Context(), appends) {
			require.NoError(w, result.Err)
		}
	}
}

// offsets sends one ListOffsets request for all partitions.
func (w *wideTopic) offsets(timestamp int64) (offsets []int64) {
	req := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "t"}}}
	for _, id := range w.ids {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: id.Index, CurrentLeaderEpoch: -1, Timestamp: timestamp})
	}
	resp, err := listoffsets.New(w.store).Handle(w.Context(), handler.Call{}, req)
	require.NoError(w, err)
	for _, p := range resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions {
		require.Zero(w, p.ErrorCode)
		offsets = append(offsets, p.Offset)
	}
	return offsets
}

// restore reads each partition up to an offset and then leaves it out, as Kafka Streams restores its
// state. It has no fetch session, and takes some time for each response. It returns the number of records.
func (w *wideTopic) restore(end int64, maxBytes int32, processing time.Duration) (records int) {
	h, offsets := fetch.New(w.store, settings.Fetch{MaxBytes: maxBytes, MaxWait: time.Second}), make([]int64, len(w.ids))
	for ; ; time.Sleep(processing) {
		req := kmsg.NewPtrFetchRequest()
		req.Version, req.MinBytes, req.MaxBytes = 12, 1, maxBytes
		var asked []int // indexes of ids, in the order of the response
		for i, offset := range offsets {
			if offset >= end {
				continue
			}
			if len(asked) == 0 || w.names[i] != w.names[asked[len(asked)-1]] {
				req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: w.names[i]})
			}
			p, topic := kmsg.NewFetchRequestTopicPartition(), &req.Topics[len(req.Topics)-1]
			p.Partition, p.FetchOffset, p.PartitionMaxBytes = w.ids[i].Index, offset, 1<<20
			topic.Partitions, asked = append(topic.Partitions, p), append(asked, i)
		}
		if len(asked) == 0 {
			return records
		}
		resp, err := h.Handle(w.Context(), handler.Call{}, req)
		require.NoError(w, err)
		for _, topic := range resp.(*kmsg.FetchResponse).Topics {
			for _, p := range topic.Partitions {
				require.Zero(w, p.ErrorCode)
				for b, rest, err := record.Parse(p.RecordBatches); err == nil; b, rest, err = record.Parse(rest) {
					if offsets[asked[0]] = b.LastOffset() + 1; !b.Control() {
						records += len(backendtest.Records(w, b.Bytes))
					}
				}
				asked = asked[1:]
			}
		}
	}
}

// pace is how long Iggy takes for a response, and a consumer for its records.
type pace struct{ response, processing time.Duration }

// costsAfterRestart returns what one consumer costs at each pace, after a restart.
func costsAfterRestart(t *testing.T, partitions int32, format, kind string, paces []pace) (costs []cost) {
	const batches, keys = 2, 10
	overrides, visible := map[string]string{"iggy.format": format}, batches*keys
	if kind != "plain" {
		overrides["cleanup.policy"], overrides["max.compaction.lag.ms"], visible = "compact", "1", keys
		overrides["iggy.rewrite"], overrides["segment.bytes"] = fmt.Sprint(kind == "rewritten"), "1048576"
	}
	synctest.Test(t, func(t *testing.T) {
		w := newWideTopic(t, partitions, overrides)
		w.fill(batches, keys, 200)
		time.Sleep(time.Second)
		w.store.compact(t.Context(), w.store.newCleaner())
		require.Equal(t, kind == "rewritten", w.base(w.ids[partitions-1]).Exists())
		for _, p := range paces {
			w.restart()
			w.meter.take(p.response)
			require.Len(t, w.offsets(-2), len(w.ids))
			require.Equal(t, visible*len(w.ids), w.restore(batches*keys, 50_000, p.processing))
			costs = append(costs, w.meter.take(0))
		}
	})
	return costs
}

func TestCostGrowsWithThePartitions(t *testing.T) {
	t.Parallel()
	// At the slower paces, one pass over the partitions outlasts every bound, and the poller's interest in the topic.
	paces := []pace{{time.Millisecond, 0}, {2 * time.Second, 0}, {time.Millisecond, bounds.Linger + time.Second}}
	for _, format := range []string{"batch", "record"} {
		for _, kind := range []string{"plain", "compacted", "rewritten"} {
			t.Run(format+"/"+kind, func(t *testing.T) {
				if format != "batch" || kind != "compacted" {
					tier.Long(t)
				}
				// The poller describes the smaller topic, but lists the larger one's stream. At this size, both cost about the same.
				few, many := costsAfterRestart(t, 30, format, kind, paces), costsAfterRestart(t, 300, format, kind, paces)
				for i, p := range paces {
					assert.LessOrEqual(t, many[i].requests(), 12*few[i].requests(), "%v: %+v and %+v", p, few[i], many[i])
					assert.LessOrEqual(t, many[i].bytes, 12*few[i].bytes, "%v: %+v and %+v", p, few[i], many[i])
				}
			})
		}
	}
}

// The poller's first round describes one topic after the other, so it outlasts many fetches.
func TestCostGrowsWithTheTopics(t *testing.T) {
	t.Parallel()
	tier.Long(t)
	var costs []cost
	for _, topics := range []int{40, 400} {
		synctest.Test(t, func(t *testing.T) {
			w := newWideTopic(t, 1, nil)
			for i := range topics - 1 {
				w.add(fmt.Sprint("t", i), 1, nil)
			}
			w.fill(2, 10, 200)
			w.restart()
			w.meter.take(50 * time.Millisecond)
			require.Equal(t, 20*topics, w.restore(20, 50_000, time.Second))
			costs = append(costs, w.meter.take(0))
		})
	}
	t.Logf("%+v", costs)
	require.LessOrEqual(t, costs[1].requests(), 12*costs[0].requests())
	require.LessOrEqual(t, costs[1].bytes, 12*costs[0].bytes)
}

// Only a gateway without fences polls so little, and on Iggy 0.10 every gateway fences.
func TestEachPartitionIsPolledOnce(t *testing.T) {
	t.Parallel()
	const partitions, batches, keys = 60, 12, 16 // 200 kB each
	// A few polls precede a description, and each fetch has a partition that gets only the rest of its room.
	const few = partitions / 3
	for _, format := range []string{"batch", "record"} {
		t.Run(format, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWideTopic(t, partitions, map[string]string{"iggy.format": format}, iggytest.At(iggytest.V09))
				measure := func(delay time.Duration, step func()) cost {
					time.Sleep(time.Minute)
					w.meter.take(delay)
					step()
					return w.meter.take(0)
				}
				retain := func() { w.store.retain(t.Context(), retention.New(time.Now, w.store.log)) }
				consume := func() { require.Equal(t, partitions*batches*keys, w.restore(batches*keys, 4<<20, 0)) }

				require.LessOrEqual(t, measure(0, func() { require.Equal(t, make([]int64, partitions), w.offsets(-1)) }).polls, int64(few))
				require.LessOrEqual(t, measure(0, func() { w.fill(batches, keys, 1000) }).polls, int64(partitions+few), "the second write looks for the only message")
				require.Zero(t, measure(0, retain).polls, "nothing is older than its topic")
				for _, id := range w.ids {
					w.part(id).Cache.Clear()
				}
				c := measure(0, consume)
				require.LessOrEqual(t, c.polls, int64(partitions+few))
				require.LessOrEqual(t, c.descriptions, int64(3))

				w.restart()
				require.EqualValues(t, partitions, measure(0, retain).polls, "the poll for the bounds shows the age of the first message")
				require.LessOrEqual(t, measure(0, consume).polls, int64(partitions+few))
				c = measure(2*time.Second, func() { require.Len(t, w.offsets(-2), partitions) })
				require.LessOrEqual(t, c.polls, int64(few), "a slow description is recent enough for the whole request")
			})
		})
	}
}

func TestSearchByTimeReadsLittleOfABusyPartition(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const batches, records, valueBytes = 100, 20, 8 << 10
		w := newWideTopic(t, 1, map[string]string{"iggy.format": "record"})
		var times []int64
		for range batches {
			times = append(times, time.Now().UnixMilli())
			w.fill(1, records, valueBytes)
			time.Sleep(time.Millisecond)
		}
		w.meter.take(0)
		require.Equal(t, []int64{90 * records}, w.offsets(times[90]))
		require.Less(t, w.meter.take(0).bytes, int64(batches*records*valueBytes/5))
	})
}

func TestBacklogIsLentWhileItsPollsAreInFlight(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const batches, records, maxBytes = 100, 20, 1 << 20
		w := newWideTopic(t, 1, map[string]string{"iggy.format": "record"})
		w.fill(batches, records, 8<<10)
		id := w.ids[0]
		w.part(id).Cache.Clear()
		w.meter.take(time.Millisecond)
		var next int64
		advance := func(read []byte) {
			for b, rest, err := record.Parse(read); err == nil; b, rest, err = record.Parse(rest) {
				require.Equal(t, next, b.BaseOffset)
				next = b.LastOffset() + 1
			}
		}
		for range 2 { // the second read starts the polls ahead
			read, _, err := w.store.Read(t.Context(), backend.Read{Partition: id, Offset: next, MaxBytes: maxBytes})
			require.NoError(t, err)
			advance(read)
		}
		for next < batches*records {
			lent, ok := w.store.lend(t.Context(), rangelog.Request{Partition: id, Offset: next, MaxBytes: maxBytes})
			require.True(t, ok, "at offset %d", next)
			advance(slices.Concat(lent.Memory...))
			require.Equal(t, next-1, lent.LastOffset)
			lent.Close()
		}
	})
}

func TestNativeMessageInANewTopicIsFound(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWideTopic(t, 40, map[string]string{"iggy.format": "record"})
		want := make([]int64, len(w.ids))
		for _, i := range []uint32{0, 39} { // before and after the polls that lead to a description
			require.NoError(t, w.send(t.Context(), driver.Topic{Stream: w.cfg.Stream, Name: "t"}, i, natives("native")))
			want[i]++
		}
		require.Equal(t, want, w.offsets(-1))
	})
}

func TestWaitingConsumerNoticesANativeMessageBesideOnesThatLag(t *testing.T) {
	t.Parallel()
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWideTopic(t, 1, map[string]string{"iggy.format": "record"})
		for i := range 100 {
			w.add(fmt.Sprint("t", i), 1, nil)
		}
		w.fill(1, 1, 10)
		for i := range int64(3) {
			require.GreaterOrEqual(t, w.restore(1, 1<<20, 0), len(w.ids)) // so all topics are followed
			req := kmsg.NewPtrFetchRequest()
			req.Version, req.MinBytes, req.MaxBytes, req.MaxWaitMillis = 12, 1, 1<<20, int32((time.Second + 2*w.cfg.PollInterval).Milliseconds())
			p := kmsg.NewFetchRequestTopicPartition()
			p.FetchOffset, p.PartitionMaxBytes = 1+i, 1<<20
			req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			time.AfterFunc(time.Second, func() {
				assert.NoError(t, w.send(t.Context(), driver.Topic{Stream: w.cfg.Stream, Name: "t"}, 0, natives("native")))
			})
			resp, err := fetch.New(w.store, settings.Fetch{MaxBytes: 1 << 20, MaxWait: time.Minute}).Handle(t.Context(), handler.Call{}, req)
			require.NoError(t, err)
			require.NotEmpty(t, resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches)
		}
	})
}

// A consumer's fetches never wait while one of its topics is busy, so it watches none of the others.
func TestBusyConsumerNoticesANativeMessage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWideTopic(t, 1, map[string]string{"iggy.format": "record"})
		for i := range 60 {
			w.add(fmt.Sprint("t", i), 1, nil)
		}
		ends := make([]int64, len(w.ids))
		count := func() (bytes int64) {
			for i, id := range w.ids {
				n, _, err := w.store.Available(t.Context(), id, ends[i], 1<<20)
				require.NoError(t, err)
				bytes += n
			}
			return bytes
		}
		for range 5 {
			require.Zero(t, count())
			time.Sleep(3 * w.cfg.PollInterval)
			require.NoError(t, w.send(t.Context(), driver.Topic{Stream: w.cfg.Stream, Name: "t"}, 0, natives("native")))
			time.Sleep(2 * w.cfg.PollInterval)
			require.Positive(t, count())
			ends[0]++
		}
	})
}
