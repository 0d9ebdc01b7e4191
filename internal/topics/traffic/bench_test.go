package traffic

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/dispatch/dispatchtest"
	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/wire"
)

var oneRecord = recordtest.Values(string(make([]byte, 100))).Bytes()

// requests are the smallest that have records, for which counting costs the most.
var requests = []kmsg.Request{
	&kmsg.ProduceRequest{Version: 9, Acks: -1, Topics: []kmsg.ProduceRequestTopic{{Topic: "orders", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: oneRecord}}}}},
	&kmsg.FetchRequest{Version: 11, Topics: []kmsg.FetchRequestTopic{{Topic: "orders", Partitions: []kmsg.FetchRequestTopicPartition{{}}}}},
}

// dispatching returns a function that sends a request to a handler that stores nothing.
func dispatching(t testing.TB, req kmsg.Request, fetched []byte, opts ...dispatch.Option) func() {
	fetch := dispatchtest.Fetch(func(context.Context, handler.Call, *kmsg.FetchRequest) ([]byte, error) { return fetched, nil })
	table, err := dispatch.NewTable([]handler.Handler{dispatchtest.Produce(), fetch}, nil)
	require.NoError(t, err)
	d, err := dispatch.New(table, dispatch.Limits{MaxFrame: 16 << 20, RequestMemory: 16 << 20}, nil, opts...)
	require.NoError(t, err)
	payload := new(kmsg.RequestFormatter).AppendRequest(nil, req, 1)[wire.PrefixSize:]
	from, pool, lease := new(dispatch.Caller), new(wire.Pool), guard.NewBudget(64<<20, 0, 0).LeaseAbove(1<<20)
	return func() {
		response, err := d.Dispatch(context.Background(), from, payload, &lease, pool)
		if err != nil {
			t.Fatal(err)
		}
		response.Release()
		lease.Release()
	}
}

func TestCountingAllocatesNothing(t *testing.T) {
	for _, req := range requests {
		m := NewMeter(&store{topics: []backend.Topic{orders, {Name: "t", ID: uuid.UUID{2}}}})
		without, with := dispatching(t, req, oneRecord), dispatching(t, req, oneRecord, dispatch.WithTraffic(m))
		// The race detector makes pools drop buffers at random, so compare the best runs.
		least := func(f func()) float64 {
			n := testing.AllocsPerRun(1, f)
			for range 50 {
				n = min(n, testing.AllocsPerRun(1, f))
			}
			return n
		}
		require.Equal(t, least(without), least(with))
		require.Len(t, m.Totals(t.Context()), 1)
	}
}

// BenchmarkDispatch shows what counting adds to a request.
func BenchmarkDispatch(b *testing.B) {
	for _, c := range []struct {
		req     kmsg.Request
		batches int
	}{{requests[0], 1}, {requests[1], 1}, {requests[1], 1000}} {
		for _, counted := range []bool{false, true} {
			b.Run(fmt.Sprintf("%s/batches=%d/counted=%t", kmsg.NameForKey(c.req.Key()), c.batches, counted), func(b *testing.B) {
				var opts []dispatch.Option
				if counted {
					opts = append(opts, dispatch.WithTraffic(NewMeter(new(store))))
				}
				send := dispatching(b, c.req, bytes.Repeat(oneRecord, c.batches), opts...)
				b.ReportAllocs()
				for b.Loop() {
					send()
				}
			})
		}
	}
}

// BenchmarkCount has all cores count for one of 10,000 topics.
func BenchmarkCount(b *testing.B) {
	m := NewMeter(new(store))
	for i := range 10_000 {
		m.CountIn(fmt.Sprint("topic-", i), uuid.Nil, 1, 1)
	}
	b.ReportAllocs()
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			m.CountIn("topic-7", uuid.Nil, 1, 100)
		}
	})
}
