package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestConverge(t *testing.T) {
	on := &target{name: "A", addr: gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) {
		c.Groups.Coordinator, c.Groups.ConsumerHeartbeatInterval = "durable", 20*time.Millisecond
	}))}
	got := map[string]float64{}
	require.NoError(t, converge(t.Context(), on, options{members: []int{5}}, func(figure, _ string, v float64) { got[figure] = v }))
	require.Contains(t, got, "5 members on 50 partitions converge")
}
