package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestStockRateIsThatOfTheWholeRun(t *testing.T) {
	out := "35 records sent, 7.0 records/sec (0.01 MB/sec), 3.0 ms avg latency.\n100 records sent, 12.500000 records/sec (0.01 MB/sec)\n"
	require.Equal(t, "12.500000", stockRate.FindStringSubmatch(out)[1])
}

func TestStockNeedsAProducerThatReportsARate(t *testing.T) {
	address := gatewaytest.Start(t)
	require.ErrorContains(t, run(t.Context(), []string{"-only", "stock", address}), "-java or -librdkafka")
	require.ErrorContains(t, run(t.Context(), []string{"-only", "stock", "-java", "true", address}), "no rate")
}
