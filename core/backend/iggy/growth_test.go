package iggy

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// growing creates two topics, and returns those that Inspect says will grow.
func (b *box) growing() []zap.Field {
	b.create("limited")
	b.createCompacted()
	all, err := Inspect(b.Context(), b.cfg, false, zap.NewNop())
	require.NoError(b, err)
	for _, a := range all {
		if strings.HasPrefix(a.Text, "some topics grow without limit") {
			return a.Fields
		}
	}
	return nil
}

func TestInspectNamesGrowingTopics(t *testing.T) {
	t.Parallel()
	named := zap.Strings("topics", []string{"t"})
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) {
		if fields := newBox(t, start(t, iggytest.NoFsync())).growing(); iggytest.DefaultVersion() == iggytest.V08 {
			require.Contains(t, fields, named)
		} else {
			require.Empty(t, fields)
		}
	})
	t.Run("cluster", func(t *testing.T) {
		require.Empty(t, newBox(t, seeds{address: iggytest.FakeCluster(t).Address()}).growing())
	})
}
