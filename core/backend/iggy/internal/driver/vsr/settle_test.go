package vsr

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/standintest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/wiretest"
)

// A list that took as long as the server waits for its shards does not prove that a
// connection is closed.
func TestSlowClientListIsRejected(t *testing.T) {
	f, server := fake(t, iggytest.V09)
	slow := server.Inject(standintest.Fault{Code: wiretest.GetClients, Kind: standintest.SilentAfter})
	listed := make(chan error, 1)
	go func() {
		_, err := f.Capabilities().Peers.Clients(t.Context())
		listed <- err
	}()
	<-slow.Struck()
	time.Sleep(shardTimeout)
	slow.Release()
	require.ErrorIs(t, <-listed, backend.ErrUnavailable)

	require.Eventually(t, func() bool {
		clients, err := f.Capabilities().Peers.Clients(t.Context())
		return err == nil && len(clients) > 0
	}, time.Minute, tick)
}
