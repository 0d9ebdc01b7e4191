package pool

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/internal/test/porttest"
)

const reminder = "still waiting for the Iggy server"

// An unreachable server is logged repeatedly, before the first connection and after it.
func TestAbsenceIsLoggedAgain(t *testing.T) {
	t.Parallel()
	core, logs := observer.New(zapcore.InfoLevel)
	address := porttest.Address(t)
	p := newPool(t, config(address), zap.New(core))
	p.state.remindEvery = time.Millisecond
	p.Start()
	again := func() int { return logs.FilterMessage(reminder).Len() }
	require.Eventually(t, func() bool { return again() > 3 }, soon, tick)
	require.Equal(t, 1, logs.FilterMessage("waiting for the Iggy server").Len())

	s := newServer(t, address)
	require.NoError(t, p.WaitUp(t.Context()))
	before := again()
	require.NoError(t, s.Close())
	p.Disconnect()
	require.Eventually(t, func() bool { return again() > before+3 }, soon, tick)
	entry := logs.All()[1]
	require.Equal(t, reminder, entry.Message)
	require.Equal(t, zapcore.WarnLevel, entry.Level)
	require.Contains(t, entry.ContextMap(), "for")
	require.Equal(t, address, entry.ContextMap()["address"])
}

func TestAbsenceIsLoggedOnceAMinute(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zapcore.WarnLevel)
		p := newPool(t, config("127.0.0.1:1"), zap.New(core))
		for second := range 150 {
			p.state.failed(ErrUnreachable)
			require.Equal(t, second/60, logs.FilterMessage(reminder).Len())
			time.Sleep(time.Second)
		}
		require.Equal(t, 2*time.Minute, logs.All()[1].ContextMap()["for"])
	})
}

// Connections close only once the state says that the pool does, so no warning is logged.
func TestCloseIsNoAbsence(t *testing.T) {
	t.Parallel()
	core, logs := observer.New(zapcore.WarnLevel)
	p := newPool(t, config(newServer(t, "127.0.0.1:0").Addr().String()), zap.New(core))
	p.Start()
	require.NoError(t, p.WaitUp(t.Context()))
	var closed sync.WaitGroup
	p.state.mu.Lock() // as a worker does that records a change
	closed.Go(p.Close)
	time.Sleep(50 * time.Millisecond)
	for c := range p.state.conns {
		require.False(t, c.isClosed())
	}
	p.state.mu.Unlock()
	closed.Wait()
	require.Empty(t, logs.All())
}
