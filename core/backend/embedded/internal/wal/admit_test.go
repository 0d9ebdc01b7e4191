package wal

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

func TestSmallEntriesCountAsTheMinimum(t *testing.T) {
	require.EqualValues(t, minCost, costOf(1))
	require.EqualValues(t, entryHeaderSize+1000, costOf(1000))
}

func sized(bytes int64) func(int) int64 { return func(int) int64 { return bytes } }

func TestAdmitWaitsUntilAPermitIsReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLog(volume.NewMemoryFS(), 1<<30)
		first, _, err := l.Admit(t.Context(), 1, sized(minWindow))
		require.NoError(t, err)
		first.Written()

		ctx, cancel := context.WithCancel(t.Context())
		results := make(chan error, 2)
		for range 2 {
			go func() {
				_, _, err := l.Admit(ctx, 1, sized(minWindow))
				results <- err
			}()
		}
		Permit{}.Release(0)
		time.Sleep(time.Minute)
		require.Empty(t, results)
		_, _, err = l.Admit(ctx, 200, sized(200))
		require.NoError(t, err, "a light producer passes")
		first.Release(0)
		require.NoError(t, <-results)
		cancel()
		require.ErrorIs(t, <-results, context.Canceled)
	})
}

func TestLargeRequestIsAdmittedInParts(t *testing.T) {
	l := newLog(volume.NewMemoryFS(), 1<<30)
	for size, want := range map[int64]int{1: 1000, maxPart / 4: 4, 2 * maxPart: 1} {
		permit, count, err := l.Admit(t.Context(), 1000, sized(size))
		require.NoError(t, err)
		require.Equal(t, want, count)
		permit.Release(0)
	}
}

func TestLaterPartsKeepTheirRequestsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLog(volume.NewMemoryFS(), 1<<30)
		full, _, err := l.Admit(t.Context(), 1, sized(minWindow))
		require.NoError(t, err)
		full.Written()

		const parts = 3
		admitted := make(chan int)
		for request := range 4 {
			go func() {
				admit := l.Admit
				for left := parts; left > 0; left-- {
					permit, _, _ := admit(t.Context(), left, sized(minWindow))
					permit.Written()
					admitted <- request
					time.AfterFunc(time.Second, func() { permit.Release(0) })
					admit = permit.AdmitNext
				}
			}()
			synctest.Wait()
		}
		full.Release(0)
		for i := range 4 * parts {
			require.Equal(t, i/parts, <-admitted)
		}
	})
}

func TestTimeoutInTheQueueNamesTheVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLog(volume.NewMemoryFS(), 1<<30)
		full, _, err := l.Admit(t.Context(), 1, sized(minWindow))
		require.NoError(t, err)
		full.Written()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, _, err = l.Admit(ctx, 1, sized(maxPart))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "the volume is still busy")
	})
}

func TestWindowIsWhatTheVolumeCompletesInAShortTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w window
		after := func(bytesPerMs int64, fastest, latest time.Duration) int64 {
			for range 2000 {
				time.Sleep(time.Millisecond)
				w.add(bytesPerMs, volume.PageSyncs{Fastest: fastest, Latest: latest})
			}
			return w.size()
		}
		require.InEpsilon(t, 50e6, after(1e6, time.Millisecond, 0), 0.02)
		require.InEpsilon(t, 30e6, after(1e5, 100*time.Millisecond, 0), 0.02, "a distant volume needs more in flight")
		require.EqualValues(t, minWindow, after(1e4, time.Millisecond, 0))
		require.EqualValues(t, slowWindow, after(1e4, time.Millisecond, time.Second))
	})
}

func TestTrimKeepsTheVolumesQueueShort(t *testing.T) {
	require.Equal(t, 1, pacedHelpers(240e6, 12, 0))
	require.Equal(t, 9, pacedHelpers(240e6, 1000, time.Millisecond))
	require.Equal(t, volume.ConcurrentSyncs, pacedHelpers(240e6, 4000, time.Millisecond))
	require.Equal(t, volume.ConcurrentSyncs, pacedHelpers(240e6, 1000, 20*time.Millisecond))
}

func TestTrimIsDueShortlyBeforeARoundIsFull(t *testing.T) {
	th := newThrottle(256_000, largeDisk)
	th.add(112_499)
	require.Empty(t, th.due)
	th.add(1)
	require.Len(t, th.due, 1)
	th.add(10)
	th.beginTrim(10, 1, false)
	require.Len(t, th.due, 1, "as much has arrived since the round ended")
}

func TestRoundIsNeverLargerThanAFullOne(t *testing.T) {
	th := newThrottle(256_000, largeDisk)
	th.add(1000)
	th.beginTrim(1000, 4, false)
	require.Equal(t, 120, fill(th))
}

func TestScarceRoomHurriesTheTrim(t *testing.T) {
	th := newThrottle(256_000, largeDisk)
	fill(th)
	th.beginTrim(th.size(), 2, false)
	require.False(t, th.lags())
	require.Equal(t, 30, fill(th), "the beginning of a trim makes some room")
	require.True(t, th.lags())
}

func TestEveryWaitingWorkerWakesWhileTheTrimLags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		th := newThrottle(256_000, largeDisk)
		th.beginTrim(0, 4, false)
		got := make(chan bool, 5)
		for range cap(got) {
			go func() {
				_, ok := th.next(true)
				got <- ok
			}()
		}
		synctest.Wait()
		th.add(th.dueAt() / 2)
		synctest.Wait()
		require.Len(t, got, 2)
		th.next(false)
		th.next(false)
		synctest.Wait()
		require.Len(t, got, 5, "the others end once all segments have been begun")
	})
}

func TestSlowWriterLosesItsRoomOnlyIfTheVolumeCanTakeMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		th := newThrottle(1<<30, largeDisk)
		th.gate.TryEnter(minWindow)
		th.add(maxGroup)
		time.Sleep(time.Minute)
		require.Nil(t, th.gate.TryEnter(maxPart))
		th.committed(maxGroup)
		time.Sleep(time.Minute)
		require.NotNil(t, th.gate.TryEnter(maxPart))
	})
}
