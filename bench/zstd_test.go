package main

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestJSONEvents(t *testing.T) {
	events, _ := jsonEvents(1<<20, 2)
	require.Len(t, events, 2)
	require.True(t, json.Valid(events[0]))
	require.NotEqual(t, events[0], events[1])
	again, bytes := jsonEvents(1, 2)
	require.Equal(t, events[:1], again)
	require.EqualValues(t, len(events[0]), bytes)
}
