package traffic

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/scaleout/peer/peertest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	orders     = backend.Topic{Name: "orders", ID: uuid.UUID{1}}
	ordersOnly = []backend.Topic{orders}
)

type store struct {
	topics []backend.Topic
	err    error
}

func (s *store) AllTopics(context.Context) ([]backend.Topic, error) { return s.topics, s.err }

func sample(t *testing.T, intervals int, meters ...*Meter) {
	for range intervals {
		for _, m := range meters {
			m.Sample(t.Context())
		}
	}
}

func TestNameAndIDAreOneTopic(t *testing.T) {
	m := NewMeter(&store{topics: []backend.Topic{orders, {Name: "idle", ID: uuid.UUID{2}}}})
	m.CountIn(anyone, "orders", uuid.Nil, 1, 10)
	m.CountIn(anyone, "", orders.ID, 2, 20)
	m.CountOut(anyone, "orders", orders.ID, 4, 40)
	m.CountOut(anyone, "idle", uuid.Nil, 0, 0)
	require.Equal(t, []Total{{Flow{3, 30, 4, 40}, "orders", 70}}, m.Totals(t.Context()))
}

func TestATopicIsForgottenWithItsCounters(t *testing.T) {
	s := &store{topics: ordersOnly}
	m := NewMeter(s)
	m.CountIn(anyone, "", orders.ID, 1, 10)
	m.CountIn(anyone, "orders", uuid.Nil, 1, 10)
	m.CountIn(anyone, "never existed", uuid.Nil, 1, 10)
	require.Len(t, m.Totals(t.Context()), 1)

	s.topics = []backend.Topic{{Name: "orders", ID: uuid.UUID{2}}}
	m.CountIn(anyone, "orders", uuid.Nil, 5, 50)
	require.Equal(t, []Total{{Flow{RecordsIn: 5, BytesIn: 50}, "orders", 50}}, m.Totals(t.Context()), "a recreated topic begins at zero")

	s.topics = nil
	require.Empty(t, m.Totals(t.Context()))
	for k := range m.counters.byKey.Range {
		t.Errorf("a counter is left for %v", k)
	}
}

func TestCountsOutlastAFailureOfTheStore(t *testing.T) {
	s := &store{topics: ordersOnly}
	m := NewMeter(s)
	m.CountIn(anyone, "orders", uuid.Nil, 1, 10)
	sample(t, 1, m)
	s.topics, s.err = nil, backend.ErrUnavailable
	m.CountIn(anyone, "orders", uuid.Nil, 2, 20)
	require.EqualValues(t, 1, m.Totals(t.Context())[0].RecordsIn)
	s.topics, s.err = ordersOnly, nil
	require.EqualValues(t, 3, m.Totals(t.Context())[0].RecordsIn)
}

func TestNoCountIsLostWhileSampling(t *testing.T) {
	m := NewMeter(&store{topics: ordersOnly})
	var running sync.WaitGroup
	for range 4 {
		running.Go(func() {
			for range 5000 {
				m.CountIn(anyone, "orders", uuid.Nil, 1, 2)
			}
		})
		running.Go(func() { sample(t, 200, m) })
	}
	running.Wait()
	require.Equal(t, Flow{RecordsIn: 20_000, BytesIn: 40_000}, m.Totals(t.Context())[0].Flow)
}

func TestRatesAndChart(t *testing.T) {
	m := NewMeter(&store{topics: ordersOnly})
	report := func() *Report { return m.Report(t.Context(), Query{Topic: orders.ID}) }
	require.Zero(t, report().Rates(orders.ID))
	m.CountIn(anyone, "orders", uuid.Nil, 600, 6000)
	sample(t, 1, m)
	m.CountOut(anyone, "orders", uuid.Nil, 60, 1200)
	sample(t, 1, m)
	require.Equal(t, Rates{60, 600, 6, 120}, report().Rates(orders.ID), "ten seconds after the start")
	in, out := report().Chart()
	require.Equal(t, [][]float64{{120, 0}, {0, 12}}, [][]float64{in, out})

	sample(t, 10, m)
	require.Equal(t, Rates{10, 100, 1, 20}, m.Report(t.Context(), Query{}).Rates(orders.ID))
	sample(t, 1, m)
	require.Equal(t, Rates{RecordsOut: 1, BytesOut: 20}, report().Rates(orders.ID))
	sample(t, historyIntervals, m)
	in, _ = report().Chart()
	require.Equal(t, make([]float64, historyIntervals), in)
}

type sharedStore struct {
	*store
	*backendtest.Gateways
}

type addresses struct {
	scaleout.Roles
	nodes map[int32]*peer.Node
}

func (a addresses) PeerAddress(id int32) string { return a.nodes[id].Address() }

func TestSumOverGateways(t *testing.T) {
	one, two, old := backendtest.Gateway(1), backendtest.Gateway(2), backendtest.Gateway(3)
	members := backendtest.NewGateways(1, one, two)
	nodes := map[int32]*peer.Node{1: peertest.Start(t), 2: peertest.Start(t), 3: peertest.Start(t)}
	first := NewMeter(sharedStore{&store{topics: ordersOnly}, members})
	second := NewMeter(&store{topics: ordersOnly})
	first.Join(scaleout.Router{Roles: addresses{nodes: nodes}, Peers: nodes[1], Timeout: time.Hour})
	second.Join(scaleout.Router{Peers: nodes[2]})
	report := func(topic uuid.UUID) *Report {
		return first.Report(t.Context(), Query{topic})
	}
	sample(t, rateIntervals, first) // the second has started later
	first.CountIn(anyone, "orders", uuid.Nil, 60, 600)
	second.CountIn(anyone, "orders", uuid.Nil, 120, 1200)
	sample(t, 1, first, second)
	for _, topic := range []uuid.UUID{uuid.Nil, orders.ID} {
		require.Equal(t, Rates{RecordsIn: 3, BytesIn: 30}, report(topic).Rates(orders.ID))
		require.Empty(t, report(topic).Unknown)
	}
	in, _ := report(orders.ID).Chart()
	require.EqualValues(t, 36, in[len(in)-1])

	members.SetGateways(one, two, old)
	require.Equal(t, []int32{3}, report(uuid.Nil).Unknown, "its release does not count")
	require.EqualValues(t, 3, report(uuid.Nil).Rates(orders.ID).RecordsIn)

	members.SetGateways(one)
	require.Equal(t, []int32{2, 3}, report(uuid.Nil).Unknown, "their counts are gone")
	members.SetGateways(one, two)
	sample(t, rateIntervals, first)
	require.Equal(t, []int32{2, 3}, report(uuid.Nil).Unknown, "even after a restart")
	sample(t, 1, first)
	require.Empty(t, report(uuid.Nil).Unknown)
	require.Equal(t, []int32{2, 3}, report(orders.ID).Unknown, "the chart is longer")
	sample(t, historyIntervals, first)
	require.Empty(t, report(orders.ID).Unknown)
}
