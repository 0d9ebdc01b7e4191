//go:build synctests

package deploymenttest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// wallOff keeps some gateways from connecting to another, which still reaches them.
func (c *cluster) wallOff(walled *node, from ...*node) {
	for _, n := range from {
		c.t.Cleanup(c.Network.Wall(n.IP, walled.IP))
	}
}

func TestUnreachableGatewayLetsAnotherSucceedTheController(t *testing.T) {
	simulateEach(t, map[string]func(*sim.Gateway){"stop": (*sim.Gateway).Stop, "crash": (*sim.Gateway).Kill},
		func(t *testing.T, c *cluster, end func(*sim.Gateway)) {
			a, b, _, _ := c.pair()
			walled := c.prepare()
			c.wallOff(walled, a, b)
			walled.start()

			heal := c.Network.Slow(b.IP, sim.IggyIP, 50*time.Millisecond) // so that it would lose a fair race
			end(a.Gateway)
			c.AwaitWithin(lease+slack, "a successor", func() bool { return b.membership().Controller == b.ID })
			heal()
			time.Sleep(3 * lease)
			require.Equal(t, b.ID, walled.membership().Controller)
		})
}

func TestUnreachableGatewayTakesOverIfNoOtherIsLeft(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b, _, _ := c.pair()
		walled := c.prepare()
		c.wallOff(walled, a, b)
		walled.start()
		a.Kill()
		b.Kill()
		c.controllerIs(walled)
	})
}

func TestRevokedGatewayLeavesAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b, _, ofB := c.pair()
		c.cut(b, a.IP)
		c.Await("the partition to move", func() bool { return len(a.leads([]backend.Partition{ofB})) == 1 })
		_, serving := b.Membership()
		require.False(t, serving, "it would still name itself as the leader")
	})
}
