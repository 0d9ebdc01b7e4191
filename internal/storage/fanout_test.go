package storage_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestOnlyReadsThatWaitOverlap(t *testing.T) {
	for _, test := range []struct{ limit, signals, rounds int }{{0, 1, 12}, {4, 0, 12}, {4, 1, 3}, {4, 9, 3}, {64, 1, 1}} {
		synctest.Test(t, func(t *testing.T) {
			reads, began := make([]int, 12), time.Now()
			storage.ReadEach(t.Context(), test.limit, reads, func(ctx context.Context, n *int) {
				for range test.signals {
					backend.Waiting(ctx)
				}
				time.Sleep(time.Second)
				*n++
			})
			require.Equal(t, time.Duration(test.rounds)*time.Second, time.Since(began), test)
			for _, n := range reads {
				require.Equal(t, 1, n)
			}
		})
	}
}

func TestPanicReachesTheCallerAfterTheOtherReads(t *testing.T) {
	for broken := range 2 { // on the caller's goroutine, and on another
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			defer func() {
				require.Contains(t, fmt.Sprint(recover()), "broken")
				require.Equal(t, time.Minute, time.Since(began))
			}()
			storage.ReadEach(t.Context(), 2, []int{0, 1, 2}, func(ctx context.Context, i *int) {
				backend.Waiting(ctx)
				if *i == broken {
					time.Sleep(time.Second)
					panic("broken")
				}
				time.Sleep(time.Minute)
			})
		})
	}
}
