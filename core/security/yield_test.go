package security

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// Logins must get through on a machine where each yield loses the processor for long.
func TestYieldGivesAwayHalfOfTheTimeAtMost(t *testing.T) {
	t.Parallel()
	for away, want := range map[time.Duration]int{0: 100, time.Millisecond: 100, 10 * time.Millisecond: 10} {
		synctest.Test(t, func(t *testing.T) {
			turns, yields := NewCPULimiterWithSlots(1), 0
			turns.yield = func() { yields++; time.Sleep(away) }
			for range 100 {
				turns.Yield()
				time.Sleep(time.Millisecond) // its work
			}
			require.Equal(t, want, yields, "away for %v", away)
		})
	}
}
