package clock

import (
	"context"
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// journal is the last write, and the clock that reads it.
type journal struct {
	*Clock
	last Write
	err  error
}

func newJournal() *journal {
	j := &journal{}
	j.Clock = New(time.Now, func(context.Context) (Write, error) { return j.last, j.err })
	return j
}

// write is a write whose writer and server have skews. The clock reads it two seconds later.
func (j *journal) write(t *testing.T, writer, server time.Duration) {
	j.last = Write{Sent: time.Now().Add(writer), Appended: time.Now().Add(server)}
	time.Sleep(2 * time.Second)
	require.NoError(t, j.Sync(t.Context()))
}

func TestSkew(t *testing.T) {
	for name, c := range map[string]struct{ writer, server, want time.Duration }{
		"the clocks agree":           {0, 0, 0},
		"the write was slow":         {-time.Second, 0, 0},
		"the server is behind":       {0, -time.Hour, -time.Hour},
		"the server is ahead":        {0, time.Hour, time.Hour - 2*time.Second},
		"only this gateway is ahead": {-time.Hour, -time.Hour, -time.Hour - 2*time.Second},
		"only the writer is ahead":   {time.Hour, 0, -2 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			j := newJournal()
			j.write(t, c.writer, c.server)
			require.Equal(t, c.want, j.ServerAhead(), name)
			time.Sleep(time.Minute)
			require.NoError(t, j.Sync(t.Context()))
			require.Equal(t, c.want, j.ServerAhead(), "%s, and the journal is idle", name)
		})
	}
}

func TestOutageIsNoSkew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJournal()
		j.write(t, 0, 0)
		j.last, j.err = Write{Sent: time.Now(), Appended: time.Now()}, errors.New("unreachable")
		time.Sleep(time.Hour)
		require.Error(t, j.Sync(t.Context()))
		j.err = nil
		require.NoError(t, j.Sync(t.Context()))
		require.Zero(t, j.ServerAhead())
	})
}

func TestEmptyJournalIsNoSkew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJournal()
		require.False(t, j.Confirm(t.Context()))
		j.write(t, 0, -time.Hour)
		j.last = Write{}
		require.NoError(t, j.Sync(t.Context()))
		require.Equal(t, -time.Hour, j.ServerAhead())
	})
}

func TestClockThatDiffersMustRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJournal()
		require.False(t, j.Reliable())
		j.write(t, 0, time.Hour)
		require.False(t, j.Reliable())
		j.write(t, 0, time.Hour)
		require.True(t, j.Reliable())
		j.write(t, 0, time.Hour-2*time.Second+time.Microsecond)
		require.False(t, j.Reliable())
		j.write(t, 0, 0)
		require.True(t, j.Reliable())
		j.write(t, 0, -2*time.Second+time.Microsecond)
		j.write(t, 0, -4*time.Second+2*time.Microsecond)
		require.False(t, j.Reliable(), "it was right, and has been set back")
	})
}

func TestAppendsStayFewAndPrecise(t *testing.T) {
	const step, month = 10_000, 30 * 24 * 3600_000
	var a Appends
	for ms := int64(0); ms <= month; ms += step {
		a.Add(ms, ms)
	}
	require.Less(t, len(a.marks), 150)
	for age := int64(step); age <= month; age += age / 10 {
		offset := a.Since(month - age)
		require.GreaterOrEqual(t, offset, month-age, "older records are not held back")
		require.LessOrEqual(t, offset, month-age+age/4+step)
	}
	require.EqualValues(t, math.MaxInt64, a.Since(month+1))

	a.Add(0, month+1)
	require.Zero(t, a.Since(month), "the log was truncated")
}
