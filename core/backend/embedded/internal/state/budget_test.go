package state

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/health/fullness"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fullRoom is an offset budget whose recounts take as long as those of millions
// of offsets.
type fullRoom struct {
	*Budget
	t      *testing.T
	there  atomic.Int64
	counts int
	failed error
}

const (
	sizeOfOffset = 90
	timeOfCount  = 1500 * time.Millisecond
)

// commit commits a new or an existing offset.
func (r *fullRoom) commit(more int64) bool {
	ok, err := r.take(r.t.Context(), sizeOfOffset, func() (int64, error) { return more, nil })
	require.NoError(r.t, err)
	if ok {
		r.there.Add(more)
	}
	if r.recountDue(!ok) {
		r.counts++
		failed := r.failed
		go func() {
			err := r.recount(func() (int64, error) {
				there := r.there.Load()
				time.Sleep(timeOfCount)
				return there, failed
			})
			if !errors.Is(err, failed) {
				r.t.Errorf("count: %v", err)
			}
		}()
		synctest.Wait() // no commit is in flight when a recount begins
	}
	return ok
}

// New offsets are accepted while there is capacity, however often existing ones
// are updated between two recounts.
func TestReplacedOffsetsLeaveRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &fullRoom{Budget: NewBudget(MaxOffsetsBytes), t: t}
		r.there.Store(240 << 20)
		require.True(t, r.commit(0))
		for i := range 2 * 15_000 { // ms; 20,000 offsets and 500 new ones a second
			for range 20 {
				require.True(t, r.commit(0))
			}
			if i%2 == 0 {
				require.True(t, r.commit(sizeOfOffset), "after %d ms", i)
			}
			time.Sleep(time.Millisecond)
		}
		require.Equal(t, 1, r.counts, "what is charged is what there is")
		for r.commit(sizeOfOffset) {
		}
		require.LessOrEqual(t, r.there.Load(), int64(MaxOffsetsBytes))
		require.Greater(t, r.there.Load(), int64(MaxOffsetsBytes-2*sizeOfOffset))
		require.True(t, r.commit(0))

		// Deletions free capacity at the next recount.
		time.Sleep((recountPauseFactor + 1) * timeOfCount)
		r.there.Store(100 << 20)
		require.False(t, r.commit(sizeOfOffset))
		time.Sleep(timeOfCount + time.Millisecond)
		require.True(t, r.commit(sizeOfOffset))
	})
}

// A full store that only updates existing offsets does not recount
// continuously. Nor does one whose recounts fail.
func TestCountsOfAFullStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &fullRoom{Budget: NewBudget(MaxOffsetsBytes), t: t, failed: errors.New("disk")}
		r.there.Store(MaxOffsetsBytes)
		for range 600 { // ten minutes
			require.True(t, r.commit(0))
			time.Sleep(time.Second)
		}
		require.Equal(t, 10, r.counts, "one a minute, and the time that it takes")
		r.failed = nil
		time.Sleep(pauseAfterFailedRecount)
		require.True(t, r.commit(0))
		time.Sleep(2 * timeOfCount)
		r.counts = 0
		for range 600 {
			require.True(t, r.commit(0))
			time.Sleep(time.Second)
		}
		require.Zero(t, r.counts)
		for range 600 {
			require.False(t, r.commit(sizeOfOffset))
			time.Sleep(time.Second)
		}
		require.InDelta(t, 600/(timeOfCount+recountPauseFactor*timeOfCount).Seconds(), r.counts, 2, "a tenth of a processor")
	})
}

func TestRecountIsDueHalfwayToTheLimit(t *testing.T) {
	const limit, threshold = 1600, 1500
	for _, c := range []struct {
		counted, used int64
		rejected, due bool
	}{
		{0, threshold - 1, false, false},
		{0, threshold, false, true},
		{0, 1, true, true},
		{1500, 1550, false, false},
		{1500, 1551, false, true},
		{1700, 1700, false, false},
		{1700, 1701, false, true},
	} {
		b := NewBudget(limit)
		require.False(t, b.Counted())
		b.counted = c.counted
		b.estimate = c.used
		require.True(t, b.Counted())
		require.Equal(t, c.due, b.recountDue(c.rejected), "%+v", c)
		require.Equal(t, c.due, !b.Counted())
		require.False(t, c.due && b.recountDue(true), "one at a time")
	}
}

func TestOnlyACommitNearTheLimitReadsWhatItReplaces(t *testing.T) {
	b := NewBudget(1600)
	require.NoError(t, b.recount(func() (int64, error) { return 0, nil }))
	unreadable := errors.New("unreadable")
	growth := func() (int64, error) { return 0, unreadable }
	fits, err := b.take(t.Context(), 1500, growth)
	require.NoError(t, err)
	require.True(t, fits)
	_, err = b.take(t.Context(), 1, growth)
	require.ErrorIs(t, err, unreadable)
}

func TestOffsetsBeyondTheLimitCanBeUpdated(t *testing.T) {
	b := NewBudget(1600)
	require.NoError(t, b.recount(func() (int64, error) { return 1700, nil }))
	fits, err := b.take(t.Context(), sizeOfOffset, func() (int64, error) { return 0, nil })
	require.NoError(t, err)
	require.True(t, fits)
}

func TestSlowRecountThatFailsGetsALongPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(1600)
		require.Error(t, b.recount(func() (int64, error) {
			time.Sleep(time.Minute)
			return 0, errors.New("disk")
		}))
		time.Sleep(recountPauseFactor*time.Minute - 1)
		require.False(t, b.recountDue(true))
		time.Sleep(time.Nanosecond)
		require.True(t, b.recountDue(true))
	})
}

func TestFullnessIsThatOfTheLastRecount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(1600)
		require.Empty(t, b.Fullness())
		require.NoError(t, b.recount(func() (int64, error) { return 400, nil }))
		require.True(t, b.add(1000, b.limit), "overwrites raise only the estimate")
		require.Error(t, b.recount(func() (int64, error) { return 0, errors.New("disk") }))
		require.Equal(t, fullness.Ratios{fullness.CommittedOffsets: 0.25}, b.Fullness())
	})
}

func TestRoutineRecountsTakeAHundredthOfAProcessor(t *testing.T) {
	for took, pause := range map[time.Duration]time.Duration{time.Millisecond: 2 * time.Minute, 3 * time.Second: 5 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			b := NewBudget(1600)
			require.True(t, b.routineRecountDue())
			require.False(t, b.routineRecountDue(), "one at a time")
			require.NoError(t, b.recount(func() (int64, error) {
				time.Sleep(took)
				return 0, nil
			}))
			time.Sleep(pause - 1)
			require.False(t, b.routineRecountDue())
			time.Sleep(time.Nanosecond)
			require.True(t, b.routineRecountDue())
		})
	}
}
