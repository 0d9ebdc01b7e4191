package streams

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
)

// rebalancing returns a group that uses every field of a snapshot. Member a is revoking
// tasks, for which b waits.
func rebalancing(t testing.TB) *world {
	w := newWorld()
	w.resize(2)
	w.settings.Standbys, w.settings.Tags = 1, []string{"zone"}
	a := joining("a", "p")
	a.InstanceID, a.RackID, a.ClientID, a.ClientHost = new("i"), new("r"), "client", "/10.0.0.7"
	a.Endpoint, a.Tags = &coordinator.Endpoint{Host: "h", Port: 65_535}, []coordinator.KeyValue{{Key: "zone", Value: "x"}}
	for _, r := range []coordinator.StreamsHeartbeatRequest{a, joining("b", "q"), {MemberID: "a", Epoch: 2, RebalanceTimeout: -1, Shutdown: true}} {
		_, outcome := w.send(r)
		require.Equal(t, coordinator.None, outcome.Code)
	}
	return w
}

// The fixture must never change: every later release has to read it.
func TestSnapshotFixture(t *testing.T) {
	fixture, err := os.ReadFile("../../durable/testdata/snapshots/streams.bin")
	require.NoError(t, err)
	w := rebalancing(t)
	require.Equal(t, fixture, w.Snapshot())
	g, err := w.restore(fixture)
	require.NoError(t, err)
	require.Equal(t, w.Describe(), g.Describe())
	require.Equal(t, w.Mark().Usage, g.Mark().Usage)
}

func TestTruncatedSnapshot(t *testing.T) {
	w := rebalancing(t)
	snapshot := w.Snapshot()
	for n := 1; n < len(snapshot); n++ {
		_, err := w.restore(snapshot[:n])
		require.Error(t, err, n)
	}
}

func FuzzRestore(f *testing.F) {
	f.Add(rebalancing(f).Snapshot()[1:])
	f.Fuzz(func(t *testing.T, body []byte) {
		w := newWorld()
		g, err := w.restore(append([]byte{0}, body...))
		if err != nil {
			return
		}
		w.Group = g
		w.resize(2)
		w.reload(t)
		for _, m := range w.Describe().Members {
			w.send(coordinator.StreamsHeartbeatRequest{MemberID: m.MemberID, Epoch: m.Epoch, RebalanceTimeout: -1, Owned: owning(nil, nil)})
		}
		w.Tick(w.now.Add(1000 * time.Hour))
		require.True(t, w.Idle())
	})
}
