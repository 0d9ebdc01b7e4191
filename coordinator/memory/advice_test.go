package memory_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"
	"go.uber.org/fx/fxtest"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/memory"
)

func TestOneWarningNamesTheDurableCoordinator(t *testing.T) {
	t.Parallel()
	var c coordinator.Coordinator
	join := func(protocolType, protocol string) {
		c.Join(t.Context(), coordinator.JoinRequest{Group: "g", ProtocolType: protocolType, Protocols: []coordinator.Protocol{{Name: protocol}}})
	}
	commit := func(transactional bool) {
		c.CheckCommit(t.Context(), coordinator.HeartbeatRequest{Group: "g", Commit: &coordinator.Commit{Transactional: transactional}})
	}
	for name, use := range map[string]func(){
		"Connect":      func() { join("connect", "sessioned") },
		"Streams":      func() { join("consumer", "stream") },
		"transactions": func() { commit(true) },
		"streams protocol": func() {
			c.(coordinator.StreamsGroups).StreamsHeartbeat(t.Context(), coordinator.StreamsHeartbeatRequest{Group: "g"})
		},
	} {
		core, logs := observer.New(zap.WarnLevel)
		fxtest.New(t, fx.NopLogger, fx.Supply(quick(), zap.New(core)), memory.Module, fx.Populate(&c))
		join("consumer", "range")
		commit(false)
		require.Zero(t, logs.Len())
		use()
		use()
		require.Equal(t, 1, logs.FilterMessageSnippet("durable").Len(), name)
	}
}
