package console

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/admin/console"
	"github.com/iggykafka/gateway/core/backend"
)

type replicated struct {
	console.Store
	nodes backend.StorageNodes
}

func (replicated) ReplicationFactor(uuid.UUID) (int16, bool) { return 0, false }

func (r replicated) StorageNodes() backend.StorageNodes { return r.nodes }

func TestOverviewShowsStorageNodes(t *testing.T) {
	t.Parallel()
	s := demoSources(t)
	require.NotContains(t, get(t, s, "/console/").Body.String(), "Storage cluster")

	nodes := backend.StorageNodes{
		{Name: "n0", Address: "a:1", Reachable: true, Leader: true}, {Name: "n1", Address: "b:1", Reachable: true}, {Name: "n2", Address: "c:1"},
	}
	s.Store = replicated{s.Store, nodes}
	page := get(t, s, "/console/").Body.String()
	require.Contains(t, page, "2 of 3 nodes are reachable, and writes need 2. The cluster has a quorum.")
	require.Regexp(t, `(?s)a:1.*leader.*b:1.*follower.*c:1.*unreachable`, page)

	nodes[1].Reachable = false
	require.Contains(t, get(t, s, "/console/").Body.String(), "The cluster has no quorum")
}
