package main

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

// With one record in four partitions, three consumers never receive anything.
func TestIdleConsumersStopWithTheLastRecord(t *testing.T) {
	on := &target{name: "A", addr: gatewaytest.Start(t)}
	o := options{partition: 4, clients: 4}
	topic, drop, err := freshTopic(t.Context(), on, o.partition)
	require.NoError(t, err)
	defer drop()
	require.NoError(t, write(t.Context(), on, topic, kgo.AllISRAcks(), 10, 1, 1<<20, func() error { return nil }))
	require.NoError(t, readAll(t.Context(), on, topic, o, 1))

	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, readAll(interrupted, on, topic, o, 2), context.Canceled)
}
