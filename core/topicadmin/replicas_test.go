package topicadmin

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/settings"
)

func TestCheckNewReplicas(t *testing.T) {
	strict, lenient := settings.Topics{}, settings.Topics{AcceptAnyReplicationFactor: true}
	require.True(t, CheckNewReplicas(1, []int32{1}, strict).OK())
	require.Equal(t, CheckReplicas(1, []int32{7}), CheckNewReplicas(1, []int32{7}, strict))
	require.Contains(t, *CheckNewReplicas(1, []int32{1, 2, 3}, strict).Message, "topics.accept_any_replication_factor")
	for _, replicas := range [][]int32{{1}, {7}, {3, 1, 2}, {0, 4}} {
		require.True(t, CheckNewReplicas(1, replicas, lenient).OK(), replicas)
	}
	for _, replicas := range [][]int32{{}, {1, 1}, {2, 3, 2}, {-1, 1}} {
		require.False(t, CheckNewReplicas(1, replicas, lenient).OK(), replicas)
		require.Equal(t, CheckReplicas(1, replicas), CheckNewReplicas(1, replicas, strict))
	}
}
