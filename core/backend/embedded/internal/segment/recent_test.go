package segment

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A segment gets 100 bytes every second, so it is never idle.
func TestOnlyTheEndOfABusySegmentIsRecent(t *testing.T) {
	t.Parallel()
	var g Segment
	require.False(t, g.Recent(0, 0), "the store has not written this file")
	for second := range int64(200) {
		g.NoteWrite(100*second, 1000*second)
		for earlier := range second + 1 {
			recent := g.Recent(100*earlier, 1000*second)
			if age := second - earlier; age > 60 || age < 30 {
				require.Equal(t, age < 30, recent, "the batch of second %d, at second %d", earlier, second)
			}
		}
	}
	require.False(t, g.Recent(100*199, 260_000), "the segment has been idle for a minute")
	require.False(t, g.Recent(100*199, 1000), "the clock has been set back")
}
