//go:build synctests

package alerts

import (
	"testing"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// The other two nodes serve all clients, so nothing critical fires.
func TestIggyNodeDownOrBehind(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		spec := specOf(sim.Single)
		spec.Iggy, spec.Cluster = iggytest.V010, true
		d := sim.Start(t, spec)
		s.watch(d)
		s.expectNoneSoFar(time.Minute)
		node := d.Cluster.Nodes()[2]
		node.Kill()
		s.expect(3*time.Minute, "IggyNodeDown")
		node.Start()
		s.expect(time.Minute)

		node.CutOff()
		s.expect(7*time.Minute, "IggyReplicasBehind")
	})
}
