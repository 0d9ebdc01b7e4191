package vsr

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

func TestOnlyTheLossOfServer010NamesTheRepairScript(t *testing.T) {
	for _, v := range builds {
		t.Run(string(v), func(t *testing.T) {
			server := iggytest.StandIn(t, iggytest.At(v))
			core, logs := observer.New(zap.WarnLevel)
			opts := optionsFor(server)
			opts.Log = zap.New(core)
			d, err := start(t, config(server), opts)
			require.NoError(t, err)
			server.Kill()
			require.Eventually(t, func() bool { return !d.Up() }, patience, tick)
			advised := logs.FilterMessageSnippet("is unreachable").FilterField(zap.String("advice", driver.ExitAdvice)).Len() > 0
			require.Equal(t, v == iggytest.V010, advised)
		})
	}
}
