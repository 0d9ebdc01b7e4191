package iggy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// requireSelfTest returns the names of the checks, all of which have passed.
func requireSelfTest(t *testing.T, cfg Config) (names []string) {
	t.Helper()
	results, err := SelfTest(t.Context(), cfg, nil)
	require.NoError(t, err)
	for _, r := range results {
		require.NoError(t, r.Err, r.Name)
		names = append(names, r.Name)
	}
	return names
}

func TestSelfTestBesideAGateway(t *testing.T) {
	t.Parallel()
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		b := newBox(t, start(t, iggytest.NoFsync()))
		p := backend.Partition{Topic: b.makeTopic(1).ID}
		b.insistOn(p, by(1, 0, "a"))
		before, err := b.store.server.Stats(t.Context())
		require.NoError(t, err)
		require.Subset(t, requireSelfTest(t, b.cfg), []string{"messages", "cleanup"})
		after, err := b.store.server.Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, before.StreamsCount, after.StreamsCount)
		require.Equal(t, []string{"a"}, b.log(p))
	})
}

func TestSelfTestOfACluster(t *testing.T) {
	t.Parallel()
	iggytest.EachCluster(t, func(t *testing.T, c iggytest.Cluster) {
		cfg := configFor(seeds{address: c.Address()})
		cfg.Token = iggytest.Token(t, c)
		c.AwaitHealthy() // until the followers have the token
		require.Contains(t, requireSelfTest(t, cfg), "barrier")
	})
}

func TestSelfTestOfIggy010(t *testing.T) {
	t.Parallel()
	c := iggytest.FakeClusterAt(t, iggytest.V010)
	require.Subset(t, requireSelfTest(t, configFor(seeds{address: c.Address()})), []string{"incarnations", "sessions", "waiting", "replicas"})
	require.Empty(t, c.Storage.Violations())
}
