package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHistory(t *testing.T) {
	blank := func(sessions ...uint64) uint64 {
		var h history
		for _, session := range sessions {
			h.add(session)
		}
		return h.blank
	}
	require.EqualValues(t, 3, blank(2, 1, 3))
	require.EqualValues(t, 2, blank(4, 5), "somebody has logged in, created a token and logged out")
	require.EqualValues(t, 2, blank(1, 2, 6, 7), "the later logins may follow a deletion and a restart")
	require.Zero(t, blank(5, 6))
	require.Zero(t, blank(0, 0))
}
