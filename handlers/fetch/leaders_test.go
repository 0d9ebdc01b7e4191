package fetch_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/handlers/fetch"
)

var notLeader = kerr.NotLeaderForPartition.Code

// twoGateways is the view of gateway 1, which leads every partition in epoch 3.
func twoGateways() *backendtest.Gateways {
	g := backendtest.NewGateways(1, backendtest.Gateway(1, "default"), backendtest.Gateway(2, "default"))
	g.SetDefaultLeader(backend.Leader{ID: 1, Epoch: 3})
	return g
}

func TestLeadersAndEpochsArePerPartition(t *testing.T) {
	s, g := embeddedtest.Open(t), twoGateways()
	a := createTopic(t, s, "a", 5)
	for i, leader := range []backend.Leader{{ID: 1, Epoch: 3}, {ID: 1, Epoch: 4}, {ID: 1, Epoch: 2}, {ID: 2, Epoch: 7}, {ID: backend.NoGateway}} {
		produce(t, s, a, int32(i))
		g.SetLeader(backend.Partition{Topic: a, Index: int32(i)}, leader)
	}
	req := request(fromStart("a", 5)...)
	req.Version, req.Topics[0].TopicID = 16, a
	for i := range req.Topics[0].Partitions {
		req.Topics[0].Partitions[i].CurrentLeaderEpoch = 3
	}
	type result struct {
		code          int16
		leader, epoch int32
		records       bool
	}
	fetchAll := func() (out []result, brokers []kmsg.FetchResponseBroker) {
		resp := answerTo(t, t.Context(), handler.Call{Listener: handler.Listener{Name: "default"}}, g.Wrap(s), req)
		for _, p := range resp.Topics[0].Partitions {
			out = append(out, result{p.ErrorCode, p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch, len(p.RecordBatches) > 0})
		}
		return out, resp.Brokers
	}
	results, brokers := fetchAll()
	require.Equal(t, []result{
		{0, -1, -1, true}, {kerr.FencedLeaderEpoch.Code, 1, 4, false}, {kerr.UnknownLeaderEpoch.Code, -1, -1, false},
		{notLeader, 2, 7, false}, {notLeader, -1, -1, false},
	}, results)
	require.Equal(t, []kmsg.FetchResponseBroker{{NodeID: 1, Host: "gateway-1", Port: 9092}, {NodeID: 2, Host: "gateway-2", Port: 9092}}, brokers)

	req.Version = 15
	results, brokers = fetchAll()
	require.Equal(t, result{notLeader, -1, -1, false}, results[3])
	require.Empty(t, brokers)
}

func TestMoveEndsTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, g := store("a"), twoGateways()
		go func() {
			time.Sleep(time.Second)
			g.SetLeader(backend.Partition{Topic: f.topics["a"], Index: 1}, backend.Leader{ID: 2, Epoch: 4})
			f.change("a", 1, func(*partitionLog) {})
		}()
		req, began := request(fromStart("a", 2)...), time.Now()
		req.MaxWaitMillis = 60_000
		require.Equal(t, []got{{"a", 0, 0, 0, 0, nil}, {"a", 1, notLeader, -1, -1, nil}}, parts(t, answer(t, g.Wrap(f), req)))
		require.Equal(t, time.Second, time.Since(began))
	})
}

func TestEpochRisesDuringTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, g := store("a"), twoGateways()
		go func() {
			time.Sleep(time.Second)
			g.SetLeader(backend.Partition{Topic: f.topics["a"], Index: 1}, backend.Leader{ID: 1, Epoch: 4})
			f.add(t, "a", 1, 100)
		}()
		req := request(fromStart("a", 2)...)
		req.MaxWaitMillis = 60_000
		req.Topics[0].Partitions[0].CurrentLeaderEpoch, req.Topics[0].Partitions[1].CurrentLeaderEpoch = 3, 3
		require.Equal(t, []got{{"a", 0, 0, 0, 0, nil}, {"a", 1, kerr.FencedLeaderEpoch.Code, -1, -1, nil}}, parts(t, answer(t, g.Wrap(f), req)))
	})
}

func TestIdlePartitionOfASessionMoves(t *testing.T) {
	s, g := embeddedtest.Open(t), twoGateways()
	a := createTopic(t, s, "a", 100)
	c := &consumer{t: t, handler: fetch.New(g.Wrap(s), limits)}
	c.fetch(fromStart("a", 100)...)
	require.Empty(t, c.fetch())

	p := backend.Partition{Topic: a, Index: 50}
	g.SetLeader(p, backend.Leader{ID: 2, Epoch: 4})
	produce(t, s, a, 50) // signals the partition's watchers, as its release would
	moved := []got{{"a", 50, notLeader, -1, -1, nil}}
	require.Equal(t, moved, c.fetch())
	require.Equal(t, moved, c.fetch(), "until the client forgets it")

	g.SetLeader(p, backend.Leader{ID: 1, Epoch: 5})
	require.Equal(t, []got{{"a", 50, 0, 0, 1, oneBatch}}, c.fetch())
}
