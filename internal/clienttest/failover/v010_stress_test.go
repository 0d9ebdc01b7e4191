//go:build stress

package failover

import "testing"

// TestStressMovingPrimaries is TestStressCluster on the fake of server 0.10.
func TestStressMovingPrimaries(t *testing.T) {
	t.Run("pair", func(t *testing.T) {
		c := movingCluster(t)
		startOnCluster(t, c).stressCluster(c, terminateGateway, killGateway, pauseGateway, delaySend(c.Storage), expireSessions(c.Storage))
	})
	t.Run("lone", func(t *testing.T) {
		c := movingCluster(t)
		startAloneOnCluster(t, c).stressCluster(c, restartGateway, killAndRestartGateway, delaySend(c.Storage), expireSessions(c.Storage))
	})
}
