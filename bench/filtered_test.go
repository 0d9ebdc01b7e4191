package main

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

func TestFilteredLoad(t *testing.T) {
	mask := plugin.New("mask", plugin.Filter{Topics: []string{filteredTopic}, Fetch: func(_ context.Context, _ handler.Call, r *plugin.Record) error {
		r.Value = []byte("{}")
		return nil
	}})
	load := filteredLoad{readers: 2, batchBytes: 10_000, backlogBytes: 5000, duration: 10 * time.Millisecond}
	got := map[string]float64{}
	put := func(figure, _ string, v float64) { got[figure] = v }
	require.NoError(t, load.measure(t.Context(), &target{addr: gatewaytest.Start(t, mask)}, put))
	require.Positive(t, got["backlog"])
	require.Contains(t, got, "producer's longest wait")
	require.Contains(t, got, "newest batch's longest wait")

	require.ErrorContains(t, load.measure(t.Context(), &target{addr: gatewaytest.Start(t)}, put), "examples/recordfilter")
}
