package cli

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWatchdogAllowsForOneUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expired := make(chan struct{}, 1)
		w := newWatchdog(time.Second, 1e6, func() { expired <- struct{}{} })
		for range 50 {
			w.sent(1e6)
		}
		time.Sleep(9 * time.Second)
		require.Empty(t, expired)
		time.Sleep(3 * time.Second)
		require.Len(t, expired, 1)
	})
}

func TestOnlyAFewRecordsGetASmallFetch(t *testing.T) {
	for recordCount, want := range map[int64]int32{0: 50 << 20, 1: 1 << 20, 1024: 4 << 20, 1 << 60: 50 << 20} {
		require.Equal(t, want, fetchBytesFor(recordCount), recordCount)
	}
}
