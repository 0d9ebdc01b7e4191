package traffic

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/lists"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/requests"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/scaleout/peer/peertest"
)

var anyone = client("alice", "app", "/10.0.0.1")

func client(user, id, host string) requests.Client {
	return requests.Client{}.Renew(security.User(user), id, host)
}

func everyTopic(string) bool { return true }

// running returns a meter whose rates are per minute.
func running(t *testing.T, topics ...backend.Topic) *Meter {
	m := NewMeter(&store{topics: topics})
	sample(t, rateIntervals, m)
	return m
}

func clientIDs(r ClientReport) []string {
	return lists.Map(r.Clients, func(c Client) string { return c.ClientID })
}

func TestClientsOfTheLastMinute(t *testing.T) {
	m := running(t, orders, backend.Topic{Name: "payroll", ID: uuid.UUID{2}})
	reader := client("alice", "reader", "/10.0.0.2")
	m.CountIn(anyone, "orders", uuid.Nil, 60, 600)
	m.CountIn(anyone, "", orders.ID, 60, 600)
	m.CountOut(reader, "orders", uuid.Nil, 60, 6000)
	m.CountIn(client("bob", "app", "/10.0.0.2"), "payroll", uuid.Nil, 60, 60)
	m.Throttled(anyone)
	sample(t, rateIntervals, m)
	report := func(q ClientQuery, visible func(string) bool) []Client {
		return m.Clients(t.Context(), q, visible).Clients
	}

	ofOrders := []Client{
		{Source{"User:alice", "app", "10.0.0.1", "orders", false}, Rates{RecordsIn: 2, BytesIn: 20}, true},
		{Source{"User:alice", "reader", "10.0.0.2", "orders", false}, Rates{RecordsOut: 1, BytesOut: 100}, false},
	}
	require.Equal(t, ofOrders, report(ClientQuery{Topic: "orders"}, everyTopic))
	require.Equal(t, []Client{
		{Source{User: "User:alice"}, Rates{2, 20, 1, 100}, true},
		{Source{User: "User:bob"}, Rates{RecordsIn: 1, BytesIn: 1}, false},
	}, report(ClientQuery{By: ByUser}, everyTopic))

	onlyOrders := func(topic string) bool { return topic == "orders" }
	require.Equal(t, ofOrders, report(ClientQuery{}, onlyOrders))
	require.Equal(t, Client{Source: Source{Host: "10.0.0.2"}, Rates: Rates{RecordsOut: 1, BytesOut: 100}}, report(ClientQuery{By: ByHost}, onlyOrders)[1],
		"a sum reveals nothing of a hidden topic")

	sample(t, 1, m)
	require.Empty(t, report(ClientQuery{}, everyTopic))
	require.Zero(t, m.counters.rows.Load())
	require.Empty(t, m.rows.byKey)
}

func TestReadersDoNotHideTheFlooder(t *testing.T) {
	m := running(t, orders)
	m.CountIn(client("alice", "flooder", ""), "orders", uuid.Nil, 1, 1e6)
	for i := range 50 {
		m.CountIn(client("alice", fmt.Sprint("writer-", i), ""), "orders", uuid.Nil, 1, int64(1+i))
		m.CountOut(client("alice", fmt.Sprint("reader-", i), ""), "orders", uuid.Nil, 1, int64(2e6+i))
	}
	sample(t, 1, m)
	report := m.Clients(t.Context(), ClientQuery{}, everyTopic)
	ids := clientIDs(report)
	require.Len(t, ids, ListedClients)
	require.Equal(t, []string{"flooder", "writer-49", "writer-41", "reader-49", "reader-40"}, []string{ids[0], ids[1], ids[9], ids[10], ids[19]})
	require.Equal(t, 81, report.Omitted)
}

func liveHeap() uint64 {
	var stats runtime.MemStats
	for range 3 { // an unused identity is freed by a cleanup, after the first collection
		runtime.GC()
		runtime.Gosched()
	}
	runtime.ReadMemStats(&stats)
	return stats.HeapAlloc
}

func TestALateFlooderAmongManyClients(t *testing.T) {
	before := liveHeap()
	m := running(t, orders)
	crowd := func() {
		for i := range 100_000 {
			m.CountIn(client("alice", fmt.Sprint(i, strings.Repeat("x", 200)), "/10.0.0.1"), "orders", uuid.Nil, 1, 100)
		}
	}
	crowd()
	sample(t, 1, m)
	crowd() // it takes the rows that the sample has freed, before the flooder's only request
	m.CountIn(client("mallory", "flooder", "/10.0.0.9"), "orders", uuid.Nil, 1000, 1e6)
	sample(t, 1, m)

	top := m.Clients(t.Context(), ClientQuery{}, everyTopic).Clients
	require.Equal(t, Source{Topic: "orders", Others: true}, top[0].Source)
	require.Equal(t, "flooder", top[1].ClientID)
	require.Len(t, top[2].ClientID, 128)
	total := Flow{RecordsIn: 201_000, BytesIn: 21e6}
	require.Equal(t, total, m.Totals(t.Context())[0].Flow)
	var listed Flow
	for _, r := range m.ownClients("").Rows {
		listed.add(r.Flow)
	}
	require.Equal(t, total, listed)
	require.Eventually(t, func() bool { return liveHeap() < before+8e6 }, time.Minute, 10*time.Millisecond)
	t.Logf("the meter takes %.1f MB", (float64(liveHeap())-float64(before))/1e6)
	runtime.KeepAlive(m)
}

func TestNoCountIsLostWhileRowsAreFreed(t *testing.T) {
	m := NewMeter(&store{topics: ordersOnly})
	// A request finds its counter, and adds to it only after the row has been freed. The race below rarely does that.
	slow := key{client: anyone, name: "orders"}
	found := m.counters.find(slow, 2)
	sample(t, 1, m)
	require.True(t, found.removed.Load())
	m.counters.addTo(found, slow, Flow{RecordsIn: 1, BytesIn: 2})

	var counting, sampling sync.WaitGroup
	for range 4 {
		counting.Go(func() {
			for i := range 20_000 {
				m.CountIn(client("alice", fmt.Sprint(i%5000), ""), "orders", uuid.Nil, 1, 2)
			}
		})
	}
	sampling.Go(func() { sample(t, 30, m) })
	sampling.Go(func() { m.Totals(t.Context()) })
	counting.Wait()
	sampling.Wait()
	require.Equal(t, Flow{RecordsIn: 80_001, BytesIn: 160_002}, m.Totals(t.Context())[0].Flow)
	require.Len(t, m.rows.byKey, int(m.counters.rows.Load()))
}

func TestClientsOfSeveralGateways(t *testing.T) {
	members := backendtest.NewGateways(1, backendtest.Gateway(1), backendtest.Gateway(2), backendtest.Gateway(3))
	nodes := map[int32]*peer.Node{1: peertest.Start(t), 2: peertest.Start(t), 3: peertest.Start(t)} // the third is of an older release
	first, second := NewMeter(sharedStore{&store{topics: ordersOnly}, members}), running(t, orders)
	first.Join(scaleout.Router{Roles: addresses{nodes: nodes}, Peers: nodes[1], Timeout: time.Hour})
	second.Join(scaleout.Router{Peers: nodes[2]})
	first.CountIn(anyone, "orders", uuid.Nil, 60, 600)
	second.CountIn(anyone, "orders", uuid.Nil, 120, 1200)
	second.Throttled(anyone)
	sample(t, 1, first, second)
	require.Equal(t, ClientReport{
		Clients: []Client{{Source{"User:alice", "app", "10.0.0.1", "orders", false}, Rates{RecordsIn: 3, BytesIn: 30}, true}},
		Unknown: []int32{3},
	}, first.Clients(t.Context(), ClientQuery{}, everyTopic))
}
