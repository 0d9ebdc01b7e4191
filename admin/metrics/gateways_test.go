package metrics

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
)

// shared is a store of several gateways. A call takes 100 ms, and gateway 3 never responds.
type shared struct {
	*fake
	*backendtest.Gateways
}

func (s shared) Bounds(ctx context.Context, p backend.Partition) (backend.Bounds, error) {
	if s.Leader(p).ID == 3 {
		<-ctx.Done()
		return backend.Bounds{}, ctx.Err()
	}
	time.Sleep(100 * time.Millisecond)
	return backend.Bounds{End: 100}, nil
}

// newShared has the controller 1, and the leader 2 for all partitions.
func newShared(self int32) shared {
	g := backendtest.NewGateways(self, backendtest.Gateway(1), backendtest.Gateway(2), backendtest.Gateway(3))
	g.SetDefaultLeader(backend.Leader{ID: 2})
	return shared{newFake(), g}
}

func TestClusterFiguresComeFromTheControllerAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		want := map[string][2]string{ // of gateways 1 and 2
			"topics": {"[1]", "[]"}, "partitions": {"[2]", "[]"}, "consumer_lag_records": {"[a/0/orders 99]", "[]"}, "log_dir_bytes": {"[1000]", "[1000]"},
			"scale_out_controller": {"[1]", "[0]"}, "scale_out_gateways": {"[3]", "[]"},
			"scale_out_led_partitions": {"[0]", "[1]"}, "scale_out_leaderless_partitions": {"[1]", "[]"},
		}
		for i := range int32(2) {
			s := newShared(i + 1)
			s.SetLeader(backend.Partition{Topic: s.id, Index: 1}, backend.Leader{ID: backend.NoGateway})
			s.commit("a", 1)
			scanned := opened(s, DefaultConfig())
			for name, values := range want {
				got := append(scrape(t, scanned, name), scrape(t, newScaleOut(s, s, &scanned.gate), name)...)
				require.Equal(t, values[i], fmt.Sprint(got), "%s of gateway %d", name, i+1)
			}
		}
	})
}

func TestMovesAreCounted(t *testing.T) {
	t.Parallel()
	s := newShared(2)
	collector := newScaleOut(s, s, &opened(s, DefaultConfig()).gate)
	for _, step := range []struct {
		leader int32
		moves  string
	}{{backend.NoGateway, "0"}, {1, "0"}, {3, "1"}, {3, "1"}, {backend.NoGateway, "1"}, {3, "1"}, {backend.NoGateway, "1"}, {2, "2"}} {
		s.SetLeader(backend.Partition{Topic: s.id, Index: 1}, backend.Leader{ID: step.leader})
		require.Equal(t, []string{step.moves}, scrape(t, collector, "scale_out_partition_moves_total"), "%+v", step)
	}
}

// One call after the other would take ten seconds for group b.
func TestSilentLeaderOmitsOnlyItsGroups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newShared(1)
		s.SetLeader(backend.Partition{Topic: s.id, Index: 100}, backend.Leader{ID: 3})
		s.commit("a", make([]int64, 101)...)
		s.commit("b", make([]int64, 100)...)
		scanned := opened(s, DefaultConfig())
		require.Len(t, scrape(t, scanned, "consumer_lag_records"), 100)
		require.Equal(t, []string{"1"}, scrape(t, scanned, "consumer_lag_omitted_groups"))
		require.Equal(t, []string{"1"}, scrape(t, scanned, "store_look_errors_total"))
	})
}
