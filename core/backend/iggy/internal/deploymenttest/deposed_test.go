//go:build synctests

package deploymenttest

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// requireNoStaleOffsets waits for a successor, and requires that the former holder of the journal
// shows no offsets from then on.
func (c *cluster) requireNoStaleOffsets(former backend.Backend, view backend.Partition, successor *node) {
	c.t.Helper()
	c.Await("the successor", func() bool {
		b := successor.Backend()
		if b == nil {
			return false
		}
		_, err := b.OffsetGroups(c.t.Context())
		return err == nil
	})
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Millisecond)
	defer cancel()
	_, err := former.FetchOffsets(ctx, "g", nil)
	require.Error(c.t, err, "committed offsets")
	_, err = former.Bounds(ctx, view)
	require.Error(c.t, err, "__consumer_offsets")
}

func (n *node) offsetsView() backend.Partition {
	topic, err := n.store().Topic(n.t.Context(), "__consumer_offsets")
	require.NoError(n.t, err)
	view := backend.Partition{Topic: topic.ID}
	n.bounds(view)
	return view
}

func TestDeposedGatewayShowsNoOffsets(t *testing.T) {
	for _, mode := range []sim.Mode{sim.Standby, sim.Active} {
		t.Run(string(mode), func(t *testing.T) {
			simulate(t, func(t *testing.T, c *cluster) {
				a, b := c.add(), c.prepare()
				b.Start()
				c.Settle()
				former, view := a.store(), a.offsetsView()
				c.fail(b, "", sim.ErrRefused)
				c.cut(a, sim.IggyIP)
				c.Network.Reset(a.IP, sim.IggyIP)
				c.requireNoStaleOffsets(former, view, b)
			}, inMode(mode))
		})
	}
}

// The controller uses a long grace when Iggy restarts, and cannot connect again.
func TestNoStaleOffsetsAfterIggyRestarts(t *testing.T) {
	simulateEach(t, map[string]bool{"the journal is whole": false, "it has lost the long grace": true}, func(t *testing.T, c *cluster, truncate bool) {
		a := c.add()
		former, view, native := a.store(), a.offsetsView(), a.native()
		kept := native.last(internalStream, journalTopic).Header.Offset
		heal := slowWrites(c, 2*time.Second)
		time.Sleep(lease)
		heal()
		time.Sleep(slack)
		lost := native.last(internalStream, journalTopic).Header.Offset - kept
		c.Iggy.Kill()
		time.Sleep(10 * time.Millisecond)
		c.cut(a, sim.IggyIP)
		if truncate {
			require.NoError(t, c.Iggy.Lose(internalStream, journalTopic, 0, int(lost)))
		}
		c.Iggy.Start()
		b := c.prepare()
		b.Start()
		c.requireNoStaleOffsets(former, view, b)
	}, inMode(sim.Standby))
}
