package iggytest

import (
	"testing"
	"time"
)

// CatchUpTime is how long a test leaves a real cluster idle before its next fault, so that a node that has rejoined can
// repair its partitions. No request of server 0.9 shows when the repair is complete.
const CatchUpTime = 4 * time.Second

// Recovers is Cluster.AwaitHealthy.
func Recovers(t *testing.T, c Cluster, _ string) bool {
	t.Helper()
	c.AwaitHealthy()
	return true
}
