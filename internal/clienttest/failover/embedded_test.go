package failover

import "testing"

// TestEmbeddedHistory is the short version of TestStressEmbedded.
func TestEmbeddedHistory(t *testing.T) {
	t.Parallel()
	startEmbedded(t).check(killAndRestartGateway, restartGateway, killAndRestartGateway)
}
