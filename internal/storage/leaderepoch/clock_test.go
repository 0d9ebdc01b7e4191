package leaderepoch_test

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/storage/leaderepoch"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func year(y int) time.Time { return time.Date(y, 1, 1, 0, 0, 0, 0, time.UTC) }

func TestNext(t *testing.T) {
	for name, c := range map[string]struct {
		previous int32
		now      time.Time
		want     int32
	}{
		"the clock":             {7, year(2026), 31_536_000},
		"the same second":       {31_536_000, year(2026), 31_536_001},
		"a clock that is unset": {0, year(1970), 1},
		"an absurd clock":       {0, year(9999), math.MaxInt32 - 1<<24},
		"no overflow":           {math.MaxInt32, year(2026), math.MaxInt32},
	} {
		require.Equal(t, c.want, leaderepoch.Next(c.previous, c.now), name)
	}
}

func TestOutlast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(year(2026)) + 300*time.Millisecond)
		epoch := leaderepoch.Next(0, time.Now())
		for _, other := range []int32{0, epoch - 1, epoch + 1} {
			leaderepoch.Outlast(t.Context(), other, time.Now())
			require.Equal(t, epoch, leaderepoch.Next(0, time.Now()), "no wait for epoch %d", other)
		}
		leaderepoch.Outlast(t.Context(), epoch, time.Now())
		require.Equal(t, epoch+1, leaderepoch.Next(0, time.Now()))
	})
}

func TestCheckClock(t *testing.T) {
	epoch := leaderepoch.Next(0, year(2030))
	require.NoError(t, leaderepoch.CheckClock(epoch, year(2031)))
	require.NoError(t, leaderepoch.CheckClock(epoch, year(2030).Add(-time.Hour)))
	require.ErrorContains(t, leaderepoch.CheckClock(epoch+1, year(2030).Add(-time.Hour)), "until 2030-01-01T00:00:01Z")
	require.NoError(t, leaderepoch.CheckClock(0, year(1970)), "a new store")
}
