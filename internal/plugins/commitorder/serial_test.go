package commitorder

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSerialPeriod(t *testing.T) {
	var period serialPeriod
	now := time.Unix(0, 0)
	require.False(t, period.covers(now))
	for _, stall := range []struct {
		why         string
		after, want time.Duration
	}{
		{"the first stall", 0, time.Minute},
		{"another connection's, in the same period", time.Second, time.Minute},
		{"soon after the period", time.Minute + time.Second, 4 * time.Minute},
		{"just within its length after the period", 8*time.Minute - time.Second, 16 * time.Minute},
		{"its length after the period", 32 * time.Minute, time.Minute},
	} {
		now = now.Add(stall.after)
		require.Equal(t, stall.want, period.stalled(now), stall.why)
		require.True(t, period.covers(now.Add(stall.want-1)), stall.why)
		require.False(t, period.covers(now.Add(stall.want)), stall.why)
	}
}
