package validation

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/handler"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestSlowProducersDoNotHoldTheSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slots, release := NewSlots(), make(chan struct{})
		check := func(call handler.Call, work func()) error {
			return slots.Check(t.Context(), call, largeValue+1, func() error { work(); return nil })
		}
		var slow sync.WaitGroup
		for range runtime.GOMAXPROCS(0) + 1 {
			call := handler.Call{Peer: new(handler.Peer)}
			require.NoError(t, check(call, func() { time.Sleep(time.Second / 4) }))
			slow.Go(func() { assert.NoError(t, check(call, func() { <-release })) })
			synctest.Wait()
		}
		require.Empty(t, slots.ordinary)
		require.NoError(t, check(handler.Call{Peer: new(handler.Peer)}, func() {}))
		close(release)
		slow.Wait()
	})
}
