package iggy

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

func TestAdviceConsidersNativeClients(t *testing.T) {
	t.Parallel()
	b := newBox(t, iggytest.StandIn(t, iggytest.At(iggytest.V010)))
	b.create("compacted", "cleanup.policy", "compact", "iggy.format", "record", "iggy.rewrite", "false")
	buffered := driver.TopicSettings{Partitions: 1, Retention: driver.KeepAll, Durability: driver.DurabilityBuffered}
	require.NoError(t, b.store.server.CreateTopic(t.Context(), driver.Topic{Stream: "kafka", Name: "native"}, buffered))
	all, err := Inspect(t.Context(), b.cfg, false, zap.NewNop())
	require.NoError(t, err)
	for setting, cost := range map[string]string{"--set iggy.rewrite=true": "native consumers then lack", "--set iggy.best.effort=true": "loses acknowledged records"} {
		i := slices.IndexFunc(all, func(a Advice) bool { return strings.Contains(a.Text, setting) })
		require.NotEqual(t, -1, i, setting)
		require.Contains(t, all[i].Text, cost)
	}
}
