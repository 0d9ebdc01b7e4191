package pair

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestSameCluster(t *testing.T) {
	having := func(ids map[string]byte) cluster.Metadata {
		m := cluster.Metadata{ID: "cluster", Topics: map[string]cluster.Topic{}}
		for name, id := range ids {
			m.Topics[name] = cluster.Topic{Name: name, ID: cluster.TopicID{id}}
		}
		return m
	}
	backup, live := having(map[string]byte{"kept": 1, "recreated": 2, "deleted": 3}), having(map[string]byte{"kept": 1, "recreated": 4})
	for pattern, want := range map[string]bool{"*": true, "kept": true, "recreated": false, "deleted": false, "mistyped": false} {
		scope := Scope{Selection: Selection{TopicPatterns: []string{pattern}}}
		require.Equal(t, want, sameCluster(backup, live, scope), pattern)
		require.True(t, sameCluster(live, live, scope), pattern)
	}
	require.True(t, sameCluster(having(nil), having(nil), Scope{}))
	require.False(t, sameCluster(live, having(nil), Scope{}))
	require.False(t, sameCluster(live, cluster.Metadata{ID: "other", Topics: live.Topics}, Scope{}))
}
