//go:build stress

package iggy

import (
	"sync"
	"testing"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func TestStressConformOnRealCluster(t *testing.T) {
	c := iggytest.RealCluster(t)
	var turn sync.Mutex // some cases kill a node
	conformOn(t, func(t testing.TB) iggytest.Cluster {
		turn.Lock()
		t.Cleanup(turn.Unlock)
		return c
	})
}
