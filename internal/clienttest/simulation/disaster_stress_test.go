//go:build synctests && stress

package simulation

import (
	"testing"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// TestStressDisaster is TestDisaster in real time, with three gateways on a real Iggy 0.10 as the replica.
func TestStressDisaster(t *testing.T) {
	disaster(t, *first, sim.Spec{Mode: sim.Active, Gateways: 3, Server: iggytest.Real(t, iggytest.At(iggytest.V010), iggytest.NoFsync())})
}
