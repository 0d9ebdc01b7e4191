package vsr

import (
	"bytes"
	"context"
	"io"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
	"github.com/iggykafka/gateway/internal/util/network"
)

// A request's operation is at operationAt in its header.
const (
	operationAt                               = 176
	opDeleteTopic, opCreatePartitions, opSend = 134, 136, 160
)

// proxy is a network that can hold a request. The driver's connection then breaks, and the server's stays open.
type proxy struct {
	network.Network // nil: the driver does not listen

	operation atomic.Uint32 // of the next request to hold, or 0
	held      chan *proxiedConn
	// refusesLogins breaks the connection of every login.
	refusesLogins atomic.Bool
}

type proxiedConn struct {
	net.Conn
	proxy   *proxy
	request atomic.Pointer[[]byte] // the held one
}

func (p *proxy) Dial(ctx context.Context, address string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return &proxiedConn{Conn: c, proxy: p}, nil
}

// Write expects one whole request.
func (c *proxiedConn) Write(request []byte) (int, error) {
	operation := request[operationAt]
	if operation == byte(frame.Register) && c.proxy.refusesLogins.Load() {
		return 0, io.ErrClosedPipe
	}
	if !c.proxy.operation.CompareAndSwap(uint32(operation), 0) {
		return c.Conn.Write(request)
	}
	c.request.Store(new(bytes.Clone(request)))
	c.proxy.held <- c
	return len(request), c.SetReadDeadline(time.Now())
}

func (c *proxiedConn) Close() error {
	if c.request.Load() != nil {
		return nil
	}
	return c.Conn.Close()
}

// proxied is a fixture whose connections pass through a proxy.
type proxied struct {
	fixture
	proxy    *proxy
	warnings *observer.ObservedLogs
}

func newProxied(t *testing.T, address string) proxied {
	p := &proxy{held: make(chan *proxiedConn, 1)}
	core, warnings := observer.New(zap.WarnLevel)
	cfg := clusterConfig(address, patience)
	cfg.ConnectTimeout = patience
	d, err := start(t, cfg, driver.Options{Network: p, Log: zap.New(core)})
	require.NoError(t, err)
	return proxied{fixture{T: t, Driver: d}.withTopic(), p, warnings}
}

// eachProxied runs a test on single servers of 0.9. The real one has two shards, like the fakes.
func eachProxied(t *testing.T, test func(proxied)) {
	t.Parallel()
	iggytest.EachOf(t, []iggytest.Version{iggytest.V09}, func(t *testing.T, start iggytest.Start) {
		test(newProxied(t, start(t, iggytest.Shards(min(2, runtime.NumCPU()))).Address()))
	})
}

// lose makes the proxy hold a request of write. It returns write's error when the driver has reconnected.
func (f proxied) lose(operation uint32, write func() error) *driver.Unanswered {
	f.Helper()
	before := f.LastConnection()
	f.proxy.operation.Store(operation)
	err := write()
	require.NotNil(f, driver.AsUnanswered(err), "%v", err)
	require.Eventually(f, func() bool { return f.LastConnection() > before && f.Up() }, patience, tick)
	return driver.AsUnanswered(err)
}

// deliver passes the held request on, and waits for the server's response.
func (f proxied) deliver() {
	f.Helper()
	c := <-f.proxy.held
	defer func() { _ = c.Conn.Close() }()
	require.NoError(f, c.SetDeadline(time.Now().Add(patience)))
	_, err := c.Conn.Write(*c.request.Load())
	require.NoError(f, err)
	_, err = io.ReadFull(c, make([]byte, frame.HeaderSize))
	require.NoError(f, err)
}

func (f proxied) deleteTopic() error { return f.DeleteTopic(f.Context(), topic) }

func (f proxied) requirePartitions(want int) {
	f.Helper()
	described, err := f.describeAtLeader(f.Context(), topic)
	require.NoError(f, err)
	require.EqualValues(f, want, described.PartitionsCount)
}

func retryBeforeLateSends(f proxied) {
	want := f.read(0)
	for extraLogins := range 3 { // so that the first revocation does not always reach the same shard
		lost := f.lose(opSend, func() error {
			_, err := f.Send(f.Context(), topic, 0, messages("late"))
			return err
		})
		for range extraLogins {
			// A busy cluster may fail a login with "not committed yet".
			f.retry(func() error { return f.server09().singleMetadataBarrier(f.Context()) })
		}
		require.NoError(f, lost.Settle(f.Context()))
		want[f.send("retry")] = "retry"
		f.deliver()
	}
	require.Equal(f, want, f.read(0))
	require.Zero(f, f.warnings.FilterMessageSnippet("iggy.standby").Len())
}

func TestLateSendIsRefused(t *testing.T) { eachProxied(t, retryBeforeLateSends) }

// The fake cluster's list of clients does not show revocations.
func TestLateSendIsRefusedByRealCluster(t *testing.T) {
	t.Parallel()
	f := newProxied(t, iggytest.RealCluster(t, iggytest.At(iggytest.V09)).Address())
	f.send("first") // an empty log has no barrier that finds its primary, so only writer epochs protect it
	retryBeforeLateSends(f)
}

// The first caller has given up, so nobody settles the deletion.
func recreateBeforeLateDeletion(f proxied) {
	_ = f.lose(opDeleteTopic, f.deleteTopic)
	f.retry(f.deleteTopic)
	f.withTopic()
	f.deliver()
	f.requirePartitions(2)
}

func TestLateDeletionKeepsRecreatedTopic(t *testing.T) { eachProxied(t, recreateBeforeLateDeletion) }

func TestLateDeletionKeepsRecreatedTopicOfCluster(t *testing.T) {
	t.Parallel()
	iggytest.EachClusterAt(t, iggytest.V09, func(t *testing.T, c iggytest.Cluster) { recreateBeforeLateDeletion(newProxied(t, c.Address())) })
}

func TestLatePartitionsAreNotAddedTwice(t *testing.T) {
	eachProxied(t, func(f proxied) {
		f.proxy.operation.Store(opCreatePartitions)
		require.NoError(f, f.AddPartitions(f.Context(), topic, 3))
		f.deliver()
		f.requirePartitions(5)
	})
}

// The first request arrives after the second caller has counted the partitions.
func TestPartitionsAreCountedAgainAfterUnsettledRequest(t *testing.T) {
	eachProxied(t, func(f proxied) {
		_ = f.lose(opCreatePartitions, func() error {
			return f.change(f.Context(), pool.NameCreatePartitions, codec.CreatePartitions(topic.Stream, topic.Name, 3), 3)
		})
		f.deliver()
		require.ErrorIs(f, f.AddPartitions(f.Context(), topic, 3), errStaleCount)
		f.requirePartitions(5)
		require.NoError(f, f.AddPartitions(f.Context(), topic, 1))
	})
}

func TestRefusedRevocationDoesNotBlockChangesForGood(t *testing.T) {
	t.Parallel()
	f := newProxied(t, iggytest.StandIn(t, iggytest.At(iggytest.V09)).Address())
	f.server09().settler.Timeout = tick
	_ = f.lose(opDeleteTopic, f.deleteTopic)
	defer f.deliver()
	f.proxy.refusesLogins.Store(true)
	require.ErrorIs(t, f.deleteTopic(), backend.ErrUnavailable)
	f.retry(f.deleteTopic)
	require.Equal(t, 1, f.warnings.FilterMessageSnippet("iggy.standby").Len())
}
