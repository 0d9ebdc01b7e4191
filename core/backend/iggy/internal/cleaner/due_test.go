package cleaner

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// withWrongGuesses runs a test as if the last record read had been a marker, and a huge one.
func withWrongGuesses(t *testing.T, segmentSize int64, test func(r *rig)) {
	for _, guess := range []int64{1, 1 << 30} {
		t.Run(strconv.FormatInt(guess, 10), func(t *testing.T) {
			bubble(t, segmentSize, func(r *rig) {
				r.guess = guess
				test(r)
			})
		})
	}
}

func TestSegmentBytesCountsRealSizes(t *testing.T) {
	withWrongGuesses(t, 0, func(r *rig) {
		r.cfg.SegmentMs, r.cfg.SegmentBytes = 1<<40, 3*recordSize
		r.send(value("a"), value("a"))
		r.after(time.Hour)
		r.calls = 0
		r.after(time.Hour)
		require.Len(r, r.visible(), 2)
		require.Zero(r, r.calls, "the size is measured once")

		r.send(value("a"))
		r.after(time.Hour)
		require.Equal(r, []int64{2}, r.offsets())
	})
}

func TestFewLargeRecordsExceedTheDirtyRatio(t *testing.T) {
	for _, restart := range []bool{false, true} {
		withWrongGuesses(t, 0, func(r *rig) {
			r.cfg.MinCleanableRatio = 0.5
			for i := range 100 {
				r.send(value(strconv.Itoa(i)))
			}
			if r.after(time.Hour); restart {
				r.restart()
			}
			r.size = 40 * recordSize
			r.send(value("large"), value("large"))
			r.after(time.Hour)
			require.Len(r, r.visible(), 102, "80 of 180 bytes are dirty")
			r.send(value("large"))
			r.after(time.Hour)
			require.Len(r, r.visible(), 101)
		})
	}
}

func TestKeepsTheEndOfTheLog(t *testing.T) {
	withWrongGuesses(t, 1000, func(r *rig) {
		r.before = func() error { r.reconcile(); return nil }
		r.cfg.Compact, r.opts.KeepBytes = false, 100*recordSize
		r.restart()
		for range 200 {
			r.send(value("a"))
		}
		r.deleted = r.end
		r.after(time.Hour)
		require.InDelta(r, 85, r.stored(), 15)
		r.calls = 0
		r.after(time.Hour)
		require.Zero(r, r.calls)
	})
}
