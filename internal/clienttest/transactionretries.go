package clienttest

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

// RunTransactionRetries loses the response to a stored transactional batch. One library's retry must be
// acknowledged, by the same gateway and by the next one on that storage.
func RunTransactionRetries(t *testing.T, open func(t *testing.T, addr string) Transactor) {
	EachStorage(t, func(t *testing.T, storage Storage) {
		g := startLossy(t, storage, open)
		sendThrough := func(value string, endOutage func()) {
			g.losesNext.Store(true)
			sent := make(chan error, 1)
			go func() { sent <- g.client.Send(g.ctx, g.topic, []string{value}) }()
			Await(t, "the lost response", g.unreachable.Load)
			endOutage()
			require.NoError(t, <-sent, value)
			require.NoError(t, g.client.End(g.ctx, true), value)
		}
		sendThrough("reconnected", func() { g.unreachable.Store(false) })
		sendThrough("restarted", g.restart)
		require.Equal(t, []string{"first", "reconnected", "restarted"}, NewObserver(t, g.addr).ReadCommitted(t, g.topic))
	})
}

// RunAbortWhileDisconnected tests a library that reuses the sequence numbers of a stored batch after it has given
// up on the response. Its next transaction must fail, and the one after that must commit. The Transactor's Send
// must not wait for the response, and its abort must time out while the gateway is unreachable.
func RunAbortWhileDisconnected(t *testing.T, open func(t *testing.T, addr string) Transactor) {
	EachStorage(t, func(t *testing.T, storage Storage) {
		g := startLossy(t, storage, open)
		g.losesNext.Store(true)
		require.NoError(t, g.client.Send(g.ctx, g.topic, []string{"aborted"}))
		Await(t, "the lost response", g.unreachable.Load)
		require.ErrorContains(t, g.client.End(g.ctx, false), "TIMED_OUT")
		g.unreachable.Store(false)
		require.NoError(t, g.client.End(g.ctx, false))

		require.NoError(t, g.client.Send(g.ctx, g.topic, []string{"paid"}))
		require.ErrorContains(t, g.client.End(g.ctx, true), "UNKNOWN_PRODUCER_ID")
		require.NoError(t, g.client.End(g.ctx, false))
		g.commit(t, "paid")
		require.Equal(t, []string{"first", "paid"}, NewObserver(t, g.addr).ReadCommitted(t, g.topic))
	})
}

// lossyGateway is a gateway that can lose a Produce response, and a client that has committed the value "first".
type lossyGateway struct {
	ctx         context.Context
	client      Transactor
	addr, topic string
	storage     Storage
	process     lifetime

	// losesNext makes the gateway unreachable as soon as it has stored a batch.
	losesNext, unreachable atomic.Bool
}

func startLossy(t *testing.T, storage Storage, open func(*testing.T, string) Transactor) *lossyGateway {
	ctx, cancel := context.WithTimeout(t.Context(), scenarioTime)
	t.Cleanup(cancel)
	g := &lossyGateway{ctx: ctx, addr: "127.0.0.1:0", storage: storage.Lasting(t), process: lifetime{TB: t}}
	t.Cleanup(g.process.end)
	g.restart()
	o := NewObserver(t, g.addr)
	o.NeedTransactions(t)
	g.topic = o.NewTopic(t, "topic", 3)
	g.client = open(t, g.addr)
	t.Cleanup(func() { require.NoError(t, g.client.Close()) })
	require.NoError(t, g.client.Init(ctx, "id"))
	g.commit(t, "first")
	return g
}

func (g *lossyGateway) commit(t *testing.T, value string) {
	require.NoError(t, g.client.Send(g.ctx, g.topic, []string{value}))
	require.NoError(t, g.client.End(g.ctx, true))
}

// restart stops the gateway if it runs, and starts a reachable one on the same address.
func (g *lossyGateway) restart() {
	g.process.end()
	g.unreachable.Store(false)
	g.addr = g.storage.startWith(&g.process, plugin.New("lossy", plugin.ShareGroups, plugin.AroundAll(g.serve)),
		gatewaytest.Config(func(c *app.Config) { c.Server.Listen = g.addr }))
}

// errUnreachable closes a connection without a response.
var errUnreachable = &handler.Refusal{Err: errors.New("the gateway is unreachable")}

func (g *lossyGateway) serve(ctx context.Context, _ handler.Call, _ kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
	if g.unreachable.Load() {
		return nil, errUnreachable
	}
	resp, err := next(ctx)
	produced, _ := resp.(*kmsg.ProduceResponse)
	stored := produced != nil && produced.Topics[0].Partitions[0].ErrorCode == 0
	if stored && g.losesNext.Swap(false) {
		g.unreachable.Store(true)
		return nil, errUnreachable
	}
	return resp, err
}
