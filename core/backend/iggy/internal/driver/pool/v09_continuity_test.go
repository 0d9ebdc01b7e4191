package pool

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestContinuity(t *testing.T) {
	var c continuity
	require.False(t, c.covers(0, 1))
	c.observe(1, 2)
	require.True(t, c.covers(2, 2))
	require.False(t, c.covers(0, 2), "nothing is known from before the first connection")
	require.False(t, c.covers(2, 3), "connection 3 may have followed a restart")

	c.observe(3, 3)
	require.False(t, c.covers(2, 3), "its own response does not rule that out")
	c.observe(1, 2)
	require.False(t, c.covers(2, 3), "nor does the response to an earlier request")
	c.observe(2, 3)
	require.True(t, c.covers(2, 3))

	c.observe(5, 5) // after a restart
	c.observe(4, 5)
	require.True(t, c.covers(4, 5))
	require.False(t, c.covers(3, 5))
}
