package v08_test

import (
	"context"
	"errors"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

func TestStartRefused(t *testing.T) {
	t.Parallel()
	f := newFake(t, on(cmdLogin, reply(42, nil), true))
	c := create(t, small(f.address()), nil)
	err := c.Start(t.Context())
	require.ErrorContains(t, err, "iggy.username, iggy.password: the Iggy server at "+f.address()+" refuses the login")
	require.ErrorIs(t, c.send(t.Context(), anywhere, 0, messages(1)), backend.ErrUnavailable)

	f = newFake(t, on(44, reply(53, nil), true))
	cfg := small(f.address())
	cfg.Token = "of last year"
	c = create(t, cfg, nil)
	require.ErrorContains(t, c.Start(t.Context()), "iggy.token: ")
}

// A start waits for a server that is not there yet, says so once, and gives up
// with its context.
func TestStartWaits(t *testing.T) {
	t.Parallel()
	address := porttest.Address(t)

	core, logs := observer.New(zapcore.InfoLevel)
	c := create(t, small(address), zap.New(core))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	started := make(chan error, 1)
	go func() { started <- c.Start(ctx) }()
	require.Eventually(t, func() bool { return redials(t, c) > 10 }, soon, tick)
	cancel()
	err := <-started
	require.ErrorIs(t, err, context.Canceled)
	require.ErrorContains(t, err, "iggy.address: ")
	require.Equal(t, 1, logs.Len(), logs.All())

	c = create(t, small(address), nil)
	go func() { started <- c.Start(t.Context()) }()
	l, err := net.Listen("tcp", address)
	require.NoError(t, err)
	newFakeOn(t, l, nil)
	require.NoError(t, <-started)
	c.Close()
}

func TestStateIsTold(t *testing.T) {
	t.Parallel()
	core, logs := observer.New(zapcore.InfoLevel)
	var away atomic.Bool
	f := newFake(t, func(_ *fake, _ net.Conn, code uint32, _ []byte) (bool, bool) { return away.Load(), !away.Load() })
	c := create(t, small(f.address()), zap.New(core))
	require.NoError(t, c.Start(t.Context()))
	defer c.Close()
	before, changed := c.LastConnection(), c.Changed()

	away.Store(true)
	f.cut()
	<-changed
	require.Eventually(t, func() bool { return !c.Up() }, soon, tick)
	require.Eventually(t, func() bool { return f.count(cmdLogin) > 20 }, soon, tick)
	away.Store(false)
	require.Eventually(t, c.Up, soon, tick)
	require.Greater(t, c.LastConnection(), before)
	require.Equal(t, []string{"connected to the Iggy server", "the Iggy server is unreachable; reconnecting",
		"reconnected to the Iggy server"}, texts(logs))

	require.NoError(t, c.send(t.Context(), anywhere, 0, messages(1)))
	got, err := c.registry.Gather()
	require.NoError(t, err)
	require.Len(t, got, 9)
	require.Greater(t, redials(t, c), 10.0)
	require.Eventually(t, func() bool { return c.total(t, "in_flight") == 0 }, soon, tick)
	c.Close()
	got, err = c.registry.Gather()
	require.NoError(t, err)
	require.Empty(t, got)
}

func texts(logs *observer.ObservedLogs) (all []string) {
	for _, entry := range logs.All() {
		all = append(all, entry.Message)
	}
	return all
}

// Logins are made one after another: each costs the server some 30 ms.
func TestNoStampede(t *testing.T) {
	t.Parallel()
	var now, most atomic.Int32
	f := newFake(t, func(_ *fake, _ net.Conn, code uint32, _ []byte) (bool, bool) {
		if code == cmdLogin {
			most.Store(max(most.Load(), now.Add(1)))
			time.Sleep(2 * time.Millisecond)
			now.Add(-1)
		}
		return false, true
	})
	cfg := small(f.address())
	cfg.Connections = driver.Connections{Send: 4, Poll: 4, Admin: 16}
	c := start(t, cfg)
	require.Eventually(t, func() bool { return len(c.Locals()) == 24 }, soon, tick)
	f.cut()
	require.Eventually(t, func() bool { return f.count(cmdLogin) >= 48 && len(c.Locals()) == 24 }, soon, tick)
	require.EqualValues(t, 1, most.Load())
}

// All sends of a partition take the same connection.
func TestOneWriterPerPartition(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	by := map[byte]map[string]bool{}
	f := newFake(t, func(_ *fake, conn net.Conn, code uint32, body []byte) (bool, bool) {
		if code == cmdSend {
			partition := body[4+2+len("stream")+2+len("topic")+2]
			mu.Lock()
			defer mu.Unlock()
			if by[partition] == nil {
				by[partition] = map[string]bool{}
			}
			by[partition][conn.RemoteAddr().String()] = true
		}
		return false, true
	})
	cfg := small(f.address())
	cfg.Connections.Send = 4
	c := start(t, cfg)
	all := map[string]bool{}
	for i := range 200 {
		require.NoError(t, c.send(t.Context(), anywhere, uint32(i%50), messages(1)))
	}
	require.Len(t, by, 50)
	for _, conns := range by {
		require.Len(t, conns, 1)
		for conn := range conns {
			all[conn] = true
		}
	}
	require.Len(t, all, 4)
}

// Sends use the open connections while the server accepts no more logins.
func TestSendsNeedNoFurtherLogin(t *testing.T) {
	t.Parallel()
	var refusing atomic.Bool
	f := newFake(t, func(_ *fake, conn net.Conn, code uint32, _ []byte) (bool, bool) {
		if code == cmdLogin && refusing.Load() {
			_ = conn.Close()
			return true, false
		}
		return false, true
	})
	cfg := small(f.address())
	cfg.Connections.Send = 16
	c := start(t, cfg)
	require.Eventually(t, func() bool { return len(c.Locals()) == 6 }, soon, tick)
	refusing.Store(true)
	ctx, cancel := context.WithTimeout(t.Context(), soon)
	defer cancel()
	for partition := uint32(0); partition < 16 || f.count(cmdLogin) == 6; partition++ {
		require.NoError(t, c.send(ctx, anywhere, partition, messages(1)))
	}
	require.Len(t, c.Locals(), 6)
}

// Close ends requests that wait for a silent server, and leaves nothing behind.
func TestCloseWhileSilent(t *testing.T) {
	t.Parallel()
	var silent atomic.Bool
	f := newFake(t, func(*fake, net.Conn, uint32, []byte) (bool, bool) { return silent.Load(), true })
	c := start(t, small(f.address()))
	silent.Store(true)
	results := make(chan error, 3)
	go func() { results <- c.send(context.Background(), anywhere, 0, messages(1)) }()
	go func() { results <- c.send(context.Background(), anywhere, 0, messages(1)) }()
	go func() { results <- pollOnce(t, c) }()
	require.Eventually(t, func() bool { return f.count(cmdSend) == 1 && f.count(cmdPoll) == 1 }, soon, tick)
	c.Close()
	var lost int
	for range 3 {
		switch err := <-results; {
		case errors.Is(err, backend.ErrOutcomeUnknown):
			lost++
		default:
			require.ErrorIs(t, err, backend.ErrUnavailable)
		}
	}
	require.Equal(t, 1, lost)
	c.Close()
}

// A caller that gives up waiting for a reading call is let go; a changing call
// has left, and its caller gets to know what became of it.
func TestContexts(t *testing.T) {
	t.Parallel()
	hold := make(chan struct{})
	f := newFake(t, func(_ *fake, _ net.Conn, code uint32, _ []byte) (bool, bool) {
		if code == cmdPoll || code == cmdSend {
			<-hold
		}
		return false, true
	})
	c := start(t, small(f.address()))
	ctx, cancel := context.WithCancel(t.Context())
	polled, sent, waited := make(chan error, 1), make(chan error, 1), make(chan error, 1)
	go func() { _, err := c.Poll(ctx, anywhere, 0, iggcon.FirstPollingStrategy(), 1); polled <- err }()
	go func() { sent <- c.send(ctx, anywhere, 0, messages(1)) }()
	require.Eventually(t, func() bool { return f.count(cmdSend) == 1 && f.count(cmdPoll) == 1 }, soon, tick)
	go func() { waited <- c.send(ctx, anywhere, 0, messages(1)) }()
	cancel()
	require.ErrorIs(t, <-polled, context.Canceled)
	require.ErrorIs(t, <-waited, context.Canceled)
	close(hold)
	require.NoError(t, <-sent)
	require.Equal(t, 1, f.count(cmdSend))
}

// Redials leave no goroutine and no descriptor, however the server turns them away.
func TestRedialsLeaveNothing(t *testing.T) { redialsLeaveNothing(t, 100) }

// redialsLeaveNothing counts goroutines, so its callers do not run in parallel.
func redialsLeaveNothing(t *testing.T, n int64) {
	for name, turn := range map[string]func(net.Conn){
		"closes at once": func(conn net.Conn) { _ = conn.Close() },
		"is silent":      func(net.Conn) {},
	} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			var accepted atomic.Int64
			var open sync.WaitGroup
			open.Go(func() {
				for {
					conn, err := l.Accept()
					if err != nil {
						return
					}
					accepted.Add(1)
					turn(conn)
					open.Go(func() {
						_, _ = conn.Read(make([]byte, 1<<10)) // the login, or the end
						_, _ = conn.Read(make([]byte, 1<<10))
						_ = conn.Close()
					})
				}
			})
			redialled(t, l.Addr().String(), func(*observed) bool { return accepted.Load() >= n })
			require.NoError(t, l.Close())
			open.Wait()
		})
	}
	t.Run("is not there", func(t *testing.T) {
		redialled(t, porttest.Address(t), func(c *observed) bool { return redials(t, c) >= float64(n) })
	})
}

func redialled(t *testing.T, address string, enough func(*observed) bool) {
	cfg := small(address)
	cfg.ConnectTimeout, cfg.MaxBackoff = 3*time.Millisecond, time.Millisecond
	cfg.Password, cfg.Token = "", "token" // the timeout of a login with a password would grow
	c := create(t, cfg, nil)
	ctx, cancel := context.WithCancel(t.Context())
	started := make(chan error, 1)
	go func() { started <- c.Start(ctx) }()
	require.Eventually(t, func() bool { return redials(t, c) > 20 }, soon, tick)
	before := runtime.NumGoroutine()
	require.Eventually(t, func() bool { return enough(c) }, 3*soon, 10*time.Millisecond)
	require.Eventually(t, func() bool { return runtime.NumGoroutine() < before+30 }, soon, tick)
	cancel()
	require.ErrorIs(t, <-started, context.Canceled)
}
