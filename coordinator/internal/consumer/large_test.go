package consumer

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/assignor"
)

type countingAssignor struct {
	assignor.Uniform
	runs *int
}

func (c countingAssignor) Assign(g assignor.Group) error {
	*c.runs++
	return c.Uniform.Assign(g)
}

// Members that join a large group together share the assignor's runs, and an ordinary
// heartbeat leaves nothing to save.
func TestLargeGroup(t *testing.T) {
	t.Parallel()
	w, runs := newWorld(t, true), 0
	w.env.Assignors["uniform"] = countingAssignor{runs: &runs}
	w.setTopic("t", 10_000)
	members := make([]Response, 1000)
	for i := range members {
		w.now = w.now.Add(2 * time.Millisecond)
		members[i] = w.join(fmt.Sprint("m", i), "t")
	}
	round := func() {
		w.now = w.now.Add(5 * time.Second)
		for i, last := range members {
			members[i], _ = w.heartbeat(coordinator.ConsumerHeartbeatRequest{
				Group: "g", MemberID: last.MemberID, Epoch: last.Epoch, Owned: last.Assignment, RebalanceTimeout: -1, Catalog: w.catalog,
			})
			require.Equal(t, coordinator.None, members[i].Code)
		}
	}
	round()
	round()
	d := w.g.DescribeConsumer()
	require.Equal(t, coordinator.Stable, d.State)
	for _, m := range d.Members {
		require.Len(t, m.Assignment[0].Partitions, 10)
	}
	require.Equal(t, 3, runs)
	w.verify()

	w.g.MarkSaved(w.g.Revision())
	w.g.TakeUnsaved()
	round()
	require.False(t, w.g.Dirty())
	for _, m := range members {
		require.False(t, m.Unsaved)
		require.Nil(t, m.Assignment)
	}
}
