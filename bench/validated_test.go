package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestValidatedLoad(t *testing.T) {
	load := validatedLoad{producers: 4, batchBytes: 10_000, duration: 10 * time.Millisecond}
	got := map[string]float64{}
	require.NoError(t, load.measure(t.Context(), &target{addr: gatewaytest.Start(t)}, func(figure, _ string, v float64) { got[figure] = v }))
	require.Positive(t, got["validated"])
	require.Zero(t, got["closed connections"])
	require.Contains(t, got, "bystander's longest wait")
}
