package main

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

// The embedded store serves batches as they were produced, and the evicting records are not counted.
func TestReadBackCountsCompressedBytes(t *testing.T) {
	on := &target{name: "A", addr: gatewaytest.Start(t)}
	skipWithoutTraffic(t, on)
	got := figures(t, readBack, on, options{partition: 2, bytes: 1_000_000, records: 10_000, batch: 1 << 20, evict: 1 << 20})
	require.InDelta(t, 0.15, got["produce zstd JSON traffic"], 0.1)
	require.InDelta(t, 0.15, got["consume zstd JSON traffic"], 0.1)
}

func TestJSONEvents(t *testing.T) {
	events, _ := jsonEvents(1<<20, 2)
	require.Len(t, events, 2)
	require.True(t, json.Valid(events[0]))
	require.NotEqual(t, events[0], events[1])
	again, bytes := jsonEvents(1, 2)
	require.Equal(t, events[:1], again)
	require.EqualValues(t, len(events[0]), bytes)
}
