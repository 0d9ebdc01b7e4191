package iggy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func withStandby(cfg *Config) { cfg.Standby, cfg.LeaseTime = true, maxLeaseTime }

// Each journal counts its own terms, so the epochs of two deployments cannot be compared.
func TestDeploymentsShareAStream(t *testing.T) {
	t.Parallel()
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		server := start(t, iggytest.NoFsync())
		a := newBox(t, server, withStandby)
		inA := a.create("t")
		a.reopen() // a later term than the other deployment's
		a.insistOn(inA, by(1, 0, "a"))

		b := newBox(t, server, withStandby, func(cfg *Config) { cfg.InternalStream = "other" })
		topic, err := b.store.Topic(t.Context(), "t")
		require.NoError(t, err)
		inB := backend.Partition{Topic: topic.ID}
		b.insistOn(inB, by(2, 0, "b"))
		a.insistOn(inA, by(1, 1, "c"))

		a.reopen()
		b.reopen()
		require.Equal(t, []string{"a", "b", "c"}, a.readValues(inA))
		require.Equal(t, []string{"a", "b", "c"}, b.readValues(inB))
	})
}
