//go:build stress

package iggy

import (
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

func TestStressRestartOfAllNodesLosesNothing(t *testing.T) {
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
	for end := time.Now().Add(2 * soon); ; time.Sleep(100 * time.Millisecond) {
		_, bounds, err := b.read(p, records-1, 1<<20)
		if err == nil {
			require.EqualValues(t, records, bounds.End)
			return
		}
		require.ErrorIs(t, err, backend.ErrUnavailable)
		require.True(t, time.Now().Before(end), "the partition stays unavailable: %v", err)
	}
}
