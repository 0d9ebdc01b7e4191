package state

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestComparisonNote(t *testing.T) {
	const stored = "1000 2000 90 40 true"
	c := ComparisonProgress{ComparedAsOfMs: 1000, Pass: Pass{BeganAtMs: 2000, End: 90, Next: 40, SourceHasGaps: true}}
	require.Equal(t, stored, c.String())
	for note, want := range map[string]ComparisonProgress{stored: c, stored + " later fields": c, "1000 2000": {}, "": {}} {
		require.Equal(t, want, (&Topic{Notes: map[string]string{"compared 3": note}}).ComparisonProgress(3), note)
	}
}

func TestCompactedNote(t *testing.T) {
	require.Equal(t, "7 9", CompactedUntil([]int64{7, 9}))
	for note, want := range map[string][]int64{"": {0, 0, 0}, "7 9": {7, 9, 0}, "still": {math.MaxInt64, math.MaxInt64, math.MaxInt64}} {
		topic := &Topic{Notes: map[string]string{"compacted": note}}
		require.Equal(t, want, []int64{topic.CompactedBelow(0), topic.CompactedBelow(1), topic.CompactedBelow(2)}, note)
	}
}
