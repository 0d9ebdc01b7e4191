package clienttest

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

// hiddenCount records are hidden at the end of partitions 0 and 1.
const hiddenCount = 500

// HiddenTail is a topic whose logs end in records that consumers do not see. Partition 0 has no
// others, partition 1 has one before them, and partition 2 has only that one.
type HiddenTail struct {
	Addr, Topic string
	// Ends are the high watermarks.
	Ends Offsets

	producer *kgo.Client
	fetches  *fetchLog
}

// EachHiddenTail runs a test for a tail that a record filter hides, and for one that compaction
// hides on Iggy. The second uses a fake server unless the storage is Iggy.
func (s Storage) EachHiddenTail(t *testing.T, test func(t *testing.T, h HiddenTail)) {
	t.Run("filter", func(t *testing.T) {
		hide := plugin.New("hide", plugin.Filter{Topics: []string{"*"}, Fetch: func(_ context.Context, _ handler.Call, r *plugin.Record) error {
			if r.Value == nil {
				return plugin.Reject("a tombstone")
			}
			return nil
		}})
		test(t, s.Lasting(t).newHiddenTail(t, nil, hide))
	})
	t.Run("compaction", func(t *testing.T) {
		storage := s.Lasting(t)
		if s.Name != iggy {
			storage = fakeStorage(t)
		}
		compact, short := "compact", "1"
		configs := map[string]*string{"cleanup.policy": &compact, "segment.ms": &short, "max.compaction.lag.ms": &short, "delete.retention.ms": &short}
		test(t, storage.newHiddenTail(t, configs, gatewaytest.Config(func(c *app.Config) { c.Iggy.Compaction.Interval = 100 * time.Millisecond })))
	})
}

func (s Storage) newHiddenTail(t *testing.T, configs map[string]*string, opts ...gatewaytest.Option) HiddenTail {
	h := HiddenTail{Topic: Unique(t, "hidden"), Ends: Offsets{0: hiddenCount, 1: 1 + hiddenCount, 2: 1}, fetches: new(fetchLog)}
	h.Addr = s.startWith(t, append([]gatewaytest.Option{plugin.New("fetches", plugin.Around(h.fetches.note))}, opts...)...)
	o := NewObserver(t, h.Addr)
	_, err := o.Admin.CreateTopic(t.Context(), 3, 1, configs, h.Topic)
	require.NoError(t, err)
	h.producer, err = kgo.NewClient(kgo.SeedBrokers(h.Addr), kgo.DefaultProduceTopic(h.Topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, err)
	t.Cleanup(h.producer.Close)

	records := []*kgo.Record{visible(1, "first"), visible(2, "first")}
	for i := range hiddenCount {
		records = append(records, &kgo.Record{Partition: 0, Key: fmt.Append(nil, i)}, &kgo.Record{Partition: 1, Key: fmt.Append(nil, i)})
	}
	require.NoError(t, h.producer.ProduceSync(t.Context(), records...).FirstErr())
	Await(t, "the tombstones to be hidden", func() bool { return h.lastIsHidden(t, o, 0) && h.lastIsHidden(t, o, 1) })
	h.fetches.reset()
	return h
}

func visible(partition int32, value string) *kgo.Record {
	return &kgo.Record{Partition: partition, Key: []byte(value), Value: []byte(value)}
}

// lastIsHidden reports whether a fetch of a partition's last offset returns a marker.
func (h HiddenTail) lastIsHidden(t *testing.T, o Observer, partition int32) bool {
	from := map[string]map[int32]kgo.Offset{h.Topic: {partition: kgo.NewOffset().At(h.Ends[partition] - 1)}}
	client, err := kgo.NewClient(kgo.SeedBrokers(o.addr), kgo.ConsumePartitions(from), kgo.KeepControlRecords())
	require.NoError(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	fetches := client.PollFetches(ctx)
	require.NoError(t, fetches.Err())
	return fetches.Records()[0].Attrs.IsControl()
}

// fetchLog is middleware that notes what consumers fetch.
type fetchLog struct {
	mu       sync.Mutex
	offsets  Offsets // the latest that were asked for
	nonEmpty int     // responses with batches
}

func (l *fetchLog) note(ctx context.Context, _ handler.Call, req *kmsg.FetchRequest, next plugin.Next[*kmsg.FetchResponse]) (*kmsg.FetchResponse, error) {
	l.mu.Lock()
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if l.offsets != nil {
				l.offsets[p.Partition] = p.FetchOffset
			}
		}
	}
	l.mu.Unlock()
	resp, err := next(ctx)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			l.nonEmpty += min(len(p.RecordBatches), 1)
		}
	}
	return resp, nil
}

func (l *fetchLog) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.offsets, l.nonEmpty = Offsets{}, 0
}

func (l *fetchLog) snapshot() (offsets Offsets, nonEmpty int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.offsets), l.nonEmpty
}

// hiddenScenario reads logs with a hidden tail. The member must reach their ends in a few
// fetches, receive only the visible records, and then receive new ones.
func hiddenScenario(r *run) {
	r.needOwnGateway()
	r.storage.EachHiddenTail(r.T, func(t *testing.T, h HiddenTail) {
		r := *r
		r.T = t
		r.connectTo(h.Addr)
		m := r.join(Unique(t, "group"), h.Topic)
		var values []string
		poll := func() {
			for _, record := range m.once(&r).Records {
				values = append(values, string(record.Value))
			}
		}
		limit := hiddenCount / 5
		if r.traits.StepsThroughGaps {
			limit += 2 * hiddenCount
		}
		for reached := false; !reached; {
			poll()
			offsets, nonEmpty := h.fetches.snapshot()
			require.Less(t, nonEmpty, limit, "responses with batches; the member is at %v of %v", offsets, h.Ends)
			require.NoError(t, r.ctx.Err(), "the member is at %v of %v", offsets, h.Ends)
			reached = maps.Equal(offsets, h.Ends)
		}
		require.NoError(t, h.producer.ProduceSync(r.ctx, visible(0, "last"), visible(1, "last"), visible(2, "last")).FirstErr())
		for len(values) < 5 {
			require.NoError(t, r.ctx.Err(), "received %q", values)
			poll()
		}
		require.ElementsMatch(t, []string{"first", "first", "last", "last", "last"}, values)
		require.NoError(t, m.Close(), "close")
	})
}
