package recovery

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
)

func TestLostStart(t *testing.T) {
	lost := func(from, to int64) schema.LostStart { return schema.LostStart{From: from, To: to} }
	none := lost(0, 0)
	for name, c := range map[string]struct {
		facts startFacts
		want  schema.LostStart
	}{
		"as expected":                   {startFacts{expected: 10, head: 10}, none},
		"trimmed within a segment":      {startFacts{expected: 15, trimmed: 15, head: 10}, none},
		"lost":                          {startFacts{expected: 10, head: 20}, lost(10, 20)},
		"lost beyond a trim":            {startFacts{expected: 15, trimmed: 15, head: 20}, lost(15, 20)},
		"still lost":                    {startFacts{reported: lost(10, 20), expected: 20, head: 20}, lost(10, 20)},
		"retention has gone on":         {startFacts{reported: lost(10, 20), expected: 40, head: 40}, lost(10, 20)},
		"DeleteRecords has gone on":     {startFacts{reported: lost(10, 20), expected: 40, trimmed: 40, head: 40}, lost(10, 20)},
		"lost again":                    {startFacts{reported: lost(10, 20), expected: 30, head: 40}, lost(10, 40)},
		"back":                          {startFacts{reported: lost(10, 20), expected: 20, head: 10}, none},
		"partly back":                   {startFacts{reported: lost(10, 30), expected: 30, head: 20}, lost(10, 20)},
		"back as far as it is needed":   {startFacts{reported: lost(10, 30), expected: 30, trimmed: 20, head: 20}, none},
		"found again without its start": {startFacts{reported: lost(10, 20), expected: 10, head: 20}, lost(10, 20)},
	} {
		require.Equal(t, c.want, c.facts.lost(), name)
	}
}

func TestSplitOfTheFirstSegmentMovesTheExpectedStart(t *testing.T) {
	f := newStored()
	f.state = &schema.Checkpoint{Start: 10, Active: 40}
	f.sealed[25] = schema.Extent{Next: 40}
	require.EqualValues(t, 25, f.expectedStart())
}

func TestStoredLostStartStaysReadable(t *testing.T) {
	fixture, err := hex.DecodeString("01" + "000000000000000a" + "0000000000000405")
	require.NoError(t, err)
	got, err := schema.DecodeLostStart(fixture)
	require.NoError(t, err)
	require.Equal(t, schema.LostStart{From: 10, To: 1029}, got)
	require.Equal(t, fixture, got.Encode())
}
