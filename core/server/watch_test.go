package server

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A slow request is reported once, however many goroutines check at the same time, and so is
// the next one. Requests that end in time or have been handled already are not.
func TestWatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		opened, told := time.Now(), 0
		now := func() time.Duration { return time.Since(opened) }
		var w watch
		w.timer = time.AfterFunc(time.Hour, func() {
			if w.timerFired(now) {
				told++
			}
		})
		w.timer.Stop()
		lasts := func(d time.Duration) {
			w.begins(now())
			time.Sleep(d)
			synctest.Wait()
		}
		for i := range 3 {
			lasts(lookAhead)
			require.Equal(t, i+1, told)
			// A check that was delayed between its two reads of began.
			require.False(t, w.timerFired(now))
			require.True(t, w.ends())
		}
		for range 100 {
			lasts(lookAhead * 9 / 10)
			require.False(t, w.ends())
		}
		require.Equal(t, 3, told)
		lasts(lookAhead)
		require.Equal(t, 4, told, "the timer runs")
		require.False(t, w.markOverdue(), "it has been told of")
		require.True(t, w.ends())
		require.False(t, w.markOverdue(), "there is none")
		for range 3 {
			w.begins(now())
			require.True(t, w.markOverdue())
			time.Sleep(2 * lookAhead)
			require.True(t, w.ends())
		}
		require.Equal(t, 4, told)

		time.Sleep(2 * lookAhead)
		lasts(lookAhead / 2)
		require.False(t, w.ends())
		require.False(t, w.timer.Stop(), "a quiet connection leaves no timer running")
		lasts(lookAhead)
		require.Equal(t, 5, told)
	})
}
