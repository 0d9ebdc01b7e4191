package vsr

import (
	"context"
	"testing"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/internal/test/standintest"
	"github.com/iggykafka/gateway/internal/test/vsrtest"
	"github.com/iggykafka/gateway/internal/test/wiretest"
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

// A shard whose inbox is full is omitted at once. It may still have the request of a closed connection.
func TestListWithoutOwnConnectionIsRejected(t *testing.T) {
	f, server := fake(t, iggytest.V09)
	peers := f.Capabilities().Peers
	server.OmitClients(peers.Locals()[0])
	_, err := peers.Clients(t.Context())
	require.ErrorIs(t, err, errPartialList)

	closed := &pool.LostError{Peer: "closed"}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, f.server09().awaitDisconnect(ctx, metadata, closed), context.DeadlineExceeded)

	server.OmitClients()
	require.NoError(t, f.server09().awaitDisconnect(t.Context(), metadata, closed))
}

// A login that the server has not committed does not show that the writes before it have ended.
func TestBarrierIsRepeatedUntilItIsCommitted(t *testing.T) {
	f, server := fake(t, iggytest.V09)
	deferred := server.Inject(standintest.Fault{Code: vsrtest.Register, Kind: standintest.Refuse, Status: uint32(ierror.TransientNotCommittedCode), Times: -1})
	settled := make(chan error, 1)
	go func() { settled <- f.server09().settle(t.Context(), metadata, nil) }()
	require.Eventually(t, func() bool { return deferred.Hits() > 2 }, patience, tick)
	require.Empty(t, settled)
	deferred.Release()
	require.NoError(t, <-settled)
}

// The journal keeps sends off a new connection until its lease names it.
func TestSendsWaitForTheGate(t *testing.T) {
	t.Parallel()
	iggytest.EachOf(t, []iggytest.Version{iggytest.V09}, func(t *testing.T, start iggytest.Start) {
		f := newFixture(t, start(t))
		peers := f.Capabilities().Peers
		gate, ok := peers.(driver.SendGate)
		require.True(t, ok)
		gate.HoldSends()
		changed := gate.Changed()
		f.restart()
		<-changed
		require.True(t, gate.SendsHeld())

		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, err := f.Send(ctx, topic, 0, messages("held"))
		require.ErrorIs(t, err, context.DeadlineExceeded)

		gate.AllowSends(peers.Locals())
		require.False(t, gate.SendsHeld())
		offset := f.send("allowed") // the crash may have skipped offsets
		require.Equal(t, map[uint64]string{offset: "allowed"}, f.read(0))
	})
}
