package coordinators

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/coordinator/memory"
)

type hiding struct{ coordinator.Coordinator }

type unwrapping struct{ coordinator.Coordinator }

func (u unwrapping) Unwrap() coordinator.Coordinator { return u.Coordinator }

func TestHiddenProtocolsAreLogged(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	inner := memory.New(coordinator.DefaultConfig())
	fake := new(coordinatortest.Fake)
	for _, c := range []coordinator.Coordinator{nil, inner, unwrapping{inner}, fake, unwrapping{fake}} {
		logMissingProtocols(c, zap.New(core))
	}
	require.Zero(t, logs.Len())
	logMissingProtocols(hiding{inner}, zap.New(core))
	require.Equal(t, []any{"consumer", "share", "streams"}, logs.All()[0].ContextMap()["protocols"])
	logMissingProtocols(unwrapping{&hiding{inner}}, zap.New(core))
	require.Equal(t, 2, logs.FilterMessageSnippet("Unwrap").Len())
}
