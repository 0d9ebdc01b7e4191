package wal

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

// fill appends and commits entries of 1,000 bytes until one has to wait, and returns their number.
func fill(th *throttle) (n int) {
	for ; ; n++ {
		ticket := th.gate.TryEnter(1000)
		if ticket == nil {
			return n
		}
		th.add(1000)
		th.committed(1000)
		ticket.Leave()
	}
}

func TestAppendsAreAdmittedAsTheTrimAdvances(t *testing.T) {
	th := newThrottle(256_000, largeDisk)
	require.Equal(t, 120, fill(th))
	require.Len(t, th.due, 1)
	th.beginTrim(th.size(), 4, false)
	require.Empty(t, th.due)
	require.False(t, th.lags(), "nothing has arrived")
	for _, want := range []int{30, 30, 30, 30} {
		require.Equal(t, want, fill(th))
		require.True(t, th.lags())
		_, ok := th.next(true)
		require.True(t, ok)
		th.finish()
	}
	require.Zero(t, fill(th), "the next round is full")
	require.Len(t, th.due, 1)
}

func TestRoundFollowsTheUsableSpace(t *testing.T) {
	var usable int64
	th := newThrottle(1<<30, func() int64 { return usable })
	for _, c := range []struct{ usable, round int64 }{
		{100 << 20, 20 << 20},
		{0, minRound},
		{-volume.MetadataReserve, minRound},
		{1 << 40, 480 << 20},
	} {
		usable = c.usable
		th.beginTrim(0, 0, false)
		require.Equal(t, c.round, th.room(), c)
	}
}

// Large appends take space, but add no entry that would ask for the trim.
func TestRoundThatShrinksBelowItsEntriesIsTrimmed(t *testing.T) {
	usable := int64(1 << 30)
	th := newThrottle(1<<30, func() int64 { return usable })
	th.add(10 << 20)
	th.committed(10 << 20)
	require.Empty(t, th.due)

	usable = 20 << 20
	th.stored(maxPart, volume.PageSyncs{})
	require.Nil(t, th.gate.TryEnter(maxPart))
	require.Len(t, th.due, 1)
	th.beginTrim(th.size(), 1, false)
	th.finish()
	require.NotNil(t, th.gate.TryEnter(maxPart))
}

func TestEntriesOfAppendsThatGaveUpStillCount(t *testing.T) {
	th := newThrottle(1<<40, largeDisk)
	th.add(maxBuffered)
	require.Nil(t, th.gate.TryEnter(maxPart))
	th.committed(1)
	require.NotNil(t, th.gate.TryEnter(maxPart))
}

func TestFullCommitsThatWaitCountAsSaturation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := volume.NewMemoryFS()
		l := newLog(files, 4*maxGroup)
		defer l.Close()
		l.opts.Run = func(commit func() error) error {
			time.Sleep(time.Minute) // outside any sync
			return commit()
		}
		<-l.Append(Entry{segment, 0, make([]byte, maxGroup)}, func() {}).Start()
		level, _ := files.Saturation.Level()
		require.Greater(t, level, 0.99)
		time.Sleep(time.Minute)
		level, _ = files.Saturation.Level()
		require.Less(t, level, 0.01)
	})
}
