package embedded

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseSegmentFile(t *testing.T) {
	t.Parallel()
	for _, want := range []segmentID{{0, 0}, {8, 0}, {math.MaxInt64, 1}, {10, math.MaxUint32}} {
		partition, base, generation, ok := parseSegmentFile(segmentFile(19, want.base, want.generation))
		require.True(t, ok)
		require.EqualValues(t, 19, partition)
		require.Equal(t, want, segmentID{base, generation})
	}
	const base = "00000000000000000007"
	for _, name := range []string{
		"", "0-7.log", "0-" + base, "0-" + base + ".log.torn", "0-" + base + ".0.log", "0-" + base + ".01.log", "00-" + base + ".log",
		"-1-" + base + ".log", "2147483648-" + base + ".log", "0-" + base + ".4294967296.log", " 0-" + base + ".log",
	} {
		_, _, _, ok := parseSegmentFile(name)
		require.False(t, ok, name)
	}
}
