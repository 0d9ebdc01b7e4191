package logend

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStoredFormOfADroppedEnd(t *testing.T) {
	const stored = `{"dropped":{"from":7,"to":10,"resumed":65543,"ms":1800000000000}}`
	want := Lineage{Dropped: Dropped{From: 7, To: 10, Resumed: 65543, NoticedMs: 1_800_000_000_000}}
	var loaded Lineage
	require.NoError(t, json.Unmarshal([]byte(stored), &loaded))
	require.Equal(t, want, loaded)
	encoded, err := json.Marshal(want)
	require.NoError(t, err)
	require.JSONEq(t, stored, string(encoded))
}
