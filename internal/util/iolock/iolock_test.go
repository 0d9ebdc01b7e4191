package iolock

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestReadersShareAndWritersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Mutex
		events := make(chan byte, 20)
		for _, kind := range []byte("rrwwrr") {
			lock, unlock := m.RLock, m.RUnlock
			if kind == 'w' {
				lock, unlock = m.Lock, m.Unlock
			}
			go func() {
				lock()
				defer unlock()
				events <- kind
				time.Sleep(time.Second)
				events <- '.'
			}()
			synctest.Wait()
		}
		require.False(t, m.TryLock())
		var got []byte
		for range 12 {
			got = append(got, <-events)
		}
		require.Equal(t, "rr..w.w.rr..", string(got))
		synctest.Wait()
		require.True(t, m.TryLock())
		require.False(t, m.TryLock())
	})
}
