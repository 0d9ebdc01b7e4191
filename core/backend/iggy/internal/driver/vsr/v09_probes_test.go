package vsr

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func TestProbesAreConcurrentOnceTheirPartitionsAreBuilt(t *testing.T) {
	for connections, concurrent := range map[int]int{1: 1, 4: 3, 16: 12} {
		synctest.Test(t, func(t *testing.T) {
			sent, respond, result := make(chan uint32, 200), make(chan error), make(chan error)
			go func() {
				result <- newProber(connections).each(t.Context(), 5, 205, func(_ context.Context, id uint32) error {
					sent <- id
					return <-respond
				})
			}()
			synctest.Wait()
			require.Len(t, sent, 1)
			last := <-sent
			require.EqualValues(t, 4+probesPerRound, last)
			respond <- nil
			synctest.Wait()
			require.Len(t, sent, concurrent)
			close(respond)
			require.NoError(t, <-result)
			sent <- last
			require.Len(t, sent, 200)
			var want, probed []uint32
			for id := uint32(5); id < 205; id++ {
				want, probed = append(want, id), append(probed, <-sent)
			}
			require.ElementsMatch(t, want, probed)
		})
	}
}

func TestAnyFailedProbeIsTheResult(t *testing.T) {
	for failing := range uint32(10) {
		require.ErrorIs(t, newProber(16).each(t.Context(), 0, 10, func(_ context.Context, id uint32) error {
			if id == failing {
				return errOffsetStored
			}
			return nil
		}), errOffsetStored)
	}
}

// Probes open on-demand connections, which must not look like a restart of the server.
func TestNewConnectionIsToldFromARestart(t *testing.T) {
	f, _ := fake(t, iggytest.V09)
	node, before := f.nodes.Nodes()[0], f.LastConnection()
	f.lastConnection.Add(1)
	require.Eventually(t, func() bool { return node.RunsSince(t.Context(), before) }, patience, tick)
	f.restart()
	f.retry(func() error { _, err := f.Topic(t.Context(), topic); return err })
	require.False(t, node.RunsSince(t.Context(), before))
}
