package backend_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
)

func TestQuorums(t *testing.T) {
	for size, want := range map[int][2]int{1: {1, 1}, 2: {2, 2}, 3: {2, 2}, 4: {2, 3}, 5: {3, 3}, 6: {3, 4}, 7: {3, 5}} {
		nodes := make(backend.StorageNodes, size)
		require.Equal(t, want, [2]int{nodes.Quorum(), nodes.ElectionQuorum()}, "%d nodes", size)
	}
}
