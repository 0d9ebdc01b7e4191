package memory_test

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/memory"
)

// A rebalance can take minutes, and the group has its own copy of what it needs.
func TestWaitingJoinDoesNotKeepItsRequest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c coordinator.Coordinator = memory.New(coordinator.DefaultConfig())
		var request weak.Pointer[byte]
		joined := make(chan coordinator.JoinResult, 1)
		go func() {
			metadata := make([]byte, 1024)
			request = weak.Make(&metadata[0])
			joined <- c.Join(t.Context(), coordinator.JoinRequest{
				Group: "g", SessionTimeout: time.Minute, ProtocolType: "consumer", Protocols: []coordinator.Protocol{{Name: "range", Metadata: metadata}},
			})
		}()
		synctest.Wait()
		require.Empty(t, joined, "the first rebalance waits for more members")
		runtime.GC()
		require.Nil(t, request.Value())
		require.Zero(t, (<-joined).Code)
	})
}
