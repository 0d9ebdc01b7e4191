//go:build synctests

package simulation

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/sim"
)

// A power failure takes nothing from a store that syncs each write, as it does by default. A seed with such a store
// passes without a lost tail. So these tests check that the seeds which are meant to lose data do.

func TestPowerFailuresTakeDataFromBothSidesOfAReplica(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		s := newReplicaScene(t, 1)
		s.wait(10 * time.Second)
		for _, side := range []*replicaSide{s.replica, s.source} {
			lost := false
			crash := func() { side.PowerOff(s.random, 0) }
			outage := s.powerOff(side, crash, func(_ place, old, now logState) {
				lost = lost || now.End < old.End || now.commits[replicaGroups[0]] < old.commits[replicaGroups[0]]
			})
			outage.heal()
			require.True(t, lost, "the %s has lost a record or a commit", side.name)
		}
	})
}

func TestPowerFailuresCutARewrittenTopicUnlessItIsSynced(t *testing.T) {
	for _, synced := range []bool{false, true} {
		seed := uint64(1)
		for p := newRewritePlan(seed); p.Sync != synced || p.Cluster; p = newRewritePlan(seed) {
			seed++
		}
		sim.Run(t, func(t *testing.T) {
			s := newRewriteScene(t, seed)
			s.table.update(rand.New(rand.NewPCG(seed, 0)))
			atRisk := 0
			s.Iggy.PowerFail(func(_, topic string, recent int) (lost int) {
				if topic == s.table.name {
					atRisk = recent
				}
				return 0
			})
			s.Iggy.Start()
			require.Equal(t, synced, atRisk == 0, "seed %d has %d sends at risk", seed, atRisk)
		})
	}
}
