package iggytest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClusterReplacesItsLeader(t *testing.T) {
	t.Parallel()
	EachCluster(t, func(t *testing.T, c Cluster) {
		for _, fault := range []struct {
			name        string
			begin, undo func(Node)
		}{{"kill", Node.Kill, Node.Start}, {"cut off", Node.CutOff, Node.Rejoin}, {"pause", Node.Pause, Node.Resume}} {
			old := c.Leader()
			fault.begin(c.Nodes()[old])
			require.NotEqual(t, old, c.Leader(), fault.name)
			fault.undo(c.Nodes()[old])
			c.AwaitHealthy()
		}
	})
}
