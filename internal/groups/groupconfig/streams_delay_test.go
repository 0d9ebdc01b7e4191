package groupconfig

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
)

func TestStreamsDelayDefaultsToTheGatewaysKey(t *testing.T) {
	cfg := coordinator.DefaultConfig()
	require.Equal(t, 3*time.Second, StreamsInitialRebalanceDelay(cfg).In(nil))
	cfg.StreamsInitialRebalanceDelay = 0
	delay := StreamsInitialRebalanceDelay(cfg)
	require.Zero(t, delay.In(nil))
	require.Equal(t, time.Second, delay.In(Values{delay.Name: "1000"}))
}
