package state

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOwnershipNeedsNoNewVersion(t *testing.T) {
	var whole, restored State
	for i, value := range fixture(t, "v3") {
		require.NoError(t, whole.fold(int64(i), value, false))
	}
	problems := len(whole.Problems)
	value, _ := encode(1, append(OwnershipEntries([]string{"user alice", "user bob"}, true), OwnershipEntries([]string{"user bob"}, false)...), maxRecord)
	require.EqualValues(t, 2, value[0])
	stored, _ := encode(1, []Entry{
		&Problem{Subject: "\x00user alice", Retrying: true}, &Problem{Subject: "\x00user bob", Retrying: true}, &Problem{Subject: "\x00user bob"},
	}, maxRecord)
	require.Equal(t, stored, value, "release 0.5.0 reads problems, and would report any with a message")
	require.NoError(t, whole.fold(8, value, false))
	require.Equal(t, map[string]bool{"user alice": true}, whole.OwnedKeys)
	require.Len(t, whole.Problems, problems)

	value, _ = encode(1, whole.entries(), math.MaxInt)
	require.NoError(t, restored.fold(9, value, true))
	require.Equal(t, whole.OwnedKeys, restored.OwnedKeys)
}
