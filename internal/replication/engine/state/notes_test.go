package state

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNotesNeedNoNewVersion(t *testing.T) {
	var whole, restored State
	require.NoError(t, whole.apply(position{0, 1}, []Entry{&Claim{Same: true}, &Adopt{Topic: "orders"}, &Adopt{Topic: "recopied"}}))
	value, _ := encode(1, []Entry{
		Note("", "a\x00key", "a\x00value"), Note("", Drill, "yes"), Note("", Drill, ""),
		Note("orders", PurgedKey(1), "7"), Note("recopied", MismatchKey(0), "differs"), Note("unknown", ConfigsOwned, "yes"),
	}, maxRecord)
	require.EqualValues(t, 2, value[0])
	require.NoError(t, whole.fold(1, value, false))
	require.NoError(t, whole.apply(position{2, 1}, []Entry{&Adopt{Topic: "recopied"}}))

	value, _ = encode(1, whole.entries(), math.MaxInt)
	require.NoError(t, restored.fold(9, value, true))
	for _, s := range []State{whole, restored} {
		require.Equal(t, map[string]string{"a\x00key": "a value"}, s.Notes)
		require.EqualValues(t, 7, s.Topics["orders"].Purged(1))
		require.Empty(t, s.Topics["recopied"].Notes)
		require.Empty(t, s.Problems)
		require.Empty(t, s.Renote("orders", PurgedKey(1), "7"))
	}
}
