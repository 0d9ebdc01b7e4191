//go:build synctests

package deploymenttest

import (
	"testing"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/internal/test/standintest"
	"github.com/iggykafka/gateway/internal/test/wiretest"
)

// These tests are about what a single server of Iggy 0.10 offers: its list of clients, and polls that never lag. They
// run in virtual time.

func TestCrashedGatewayIsReplacedAfterItsGraceOn010(t *testing.T) {
	for _, mode := range []sim.Mode{sim.Single, sim.Standby, sim.Active} {
		t.Run(string(mode), func(t *testing.T) {
			simulate(t, func(t *testing.T, c *cluster) {
				crashed, _ := c.deploy(mode)
				crashed.Kill()
				if mode == sim.Single {
					crashed.Start()
				}
				c.AwaitWithin(lease/3, "the successor", func() bool { return c.Controller() != nil })
			}, inMode(mode), on(iggytest.V010))
		})
	}
}

// A member that cannot reach the controller reads its revocation from the journal.
func TestRevokedGatewayLeavesAtOnceOn010(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b, _, ofB := c.pair()
		c.cut(b, a.IP)
		c.Await("the partition to move", func() bool { return len(a.leads([]backend.Partition{ofB})) == 1 })
		_, serving := b.Membership()
		require.False(t, serving)
	}, on(iggytest.V010))
}

func TestProducerLearnsWhyIggyRefusesItsBatch(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		n := c.add()
		n.create("orders", 1)
		c.Iggy.Inject(standintest.Fault{Code: wiretest.SendMessages, Topic: "orders", Kind: standintest.Refuse, Status: uint32(ierror.InvalidMessagesSizeCode)})
		response := ask[*kmsg.ProduceResponse](n, produceRequest("orders", 0, recordtest.Values("large"))).Topics[0].Partitions[0]
		require.Equal(t, kerr.MessageTooLarge.Code, response.ErrorCode)
		require.Contains(t, *response.ErrorMessage, "64 MiB")
		require.NoError(t, n.produce("orders", 0, recordtest.Values("small")))
	}, on(iggytest.V010))
}
