package downtime

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestCountsOnlyWhileNotServing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var down atomic.Bool
		m := New(func() bool { return !down.Load() })
		require.Zero(t, m.Total())
		m.Start()
		defer m.Stop()
		time.Sleep(time.Minute + interval/2)
		require.Zero(t, m.Total())
		down.Store(true)
		time.Sleep(7 * time.Second)
		down.Store(false)
		time.Sleep(time.Minute)
		require.Equal(t, 7*time.Second, m.Total())
	})
}

func TestCountsAFreezeBeforeTheNextSample(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New(func() bool { return true })
		m.Start()
		m.Stop() // no sample is taken, as in a frozen process
		time.Sleep(time.Minute)
		require.Equal(t, time.Minute-interval, m.Total())
		require.Equal(t, time.Minute-interval, m.Total(), "it counts once")
	})
}
