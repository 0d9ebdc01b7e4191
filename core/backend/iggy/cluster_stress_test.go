//go:build stress

package iggy

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

func TestStressConformOnRealCluster(t *testing.T) {
	conformOn(t, func(t testing.TB) iggytest.Cluster { return iggytest.RealCluster(t) })
}

// The prerelease loses records when all nodes restart together. The gateway must then refuse
// the partition or give up its lease, and never serve the shorter log.
func TestStressRestartOfAllNodesLosesNothingSilently(t *testing.T) {
	c := iggytest.RealCluster(t)
	b := newBox(t, seeds{address: c.Address()}, func(cfg *Config) {
		cfg.Connections, cfg.CacheBytes = driver.Connections{Send: 1, Poll: 1, Admin: 1}, 0
		cfg.RequestTimeout, cfg.LeaseTime = 3*time.Second, 5*time.Minute
	})
	p := b.create("t")
	const records = 20
	for i := range int32(records) {
		b.produce(p, by(1, i, "v"))
	}
	for _, n := range c.Nodes() {
		n.Kill()
	}
	for _, n := range c.Nodes() {
		n.Start()
	}
	defer b.drop()
	// decided reads the log, and fails the test if that shows it shorter or gives an unexpected error.
	decided := func(t *testing.T) bool {
		_, bounds, err := b.read(p, records-1, 1<<20)
		switch {
		case err == nil:
			require.EqualValues(t, records, bounds.End)
		case b.store.LeaseLost():
		case errors.Is(err, backend.ErrUnavailable):
			return false
		default:
			require.ErrorIs(t, err, backend.ErrStorage)
		}
		t.Logf("after the restart: %+v, error: %v", bounds, err)
		return true
	}
	decided(t)
	elected := iggytest.ElectsLeader(t, c, "the cluster elects a leader")
	decided(t)
	t.Run("the gateway serves the log or reports its loss", func(t *testing.T) {
		if !elected {
			t.Skip("the cluster has no leader")
		}
		for end := time.Now().Add(soon); !decided(t); time.Sleep(100 * time.Millisecond) {
			require.True(t, time.Now().Before(end), "the partition stays unavailable, although the cluster has a leader")
		}
	})
}
