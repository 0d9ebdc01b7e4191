package tailguard

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

const timeout = 8 * time.Second

// idleWorkers check nothing, so the tails are intact only if there is no job.
type idleWorkers struct{}

func (idleWorkers) CheckTails(_ context.Context, jobs []*copier.Job) (bool, error) {
	return len(jobs) == 0, nil
}

// snapshotOfMirror has one mirrored partition, which the source may have failed to list.
func snapshotOfMirror(source observe.Presence) *observe.Snapshot {
	now := time.Now()
	topic := &observe.Topic{
		Source: observe.PresentFact(cluster.Topic{}, now), ActualMirrorSource: observe.PresentFact("source", now), Stored: &state.Topic{},
	}
	p := topic.AddPartition()
	p.SourceBounds.Presence, p.TargetBounds.Presence = source, observe.Present
	return &observe.Snapshot{State: &state.State{}, SameOffsets: true, Topics: []*observe.Topic{topic}}
}

func TestEachOutageHasItsOwnTimeout(t *testing.T) {
	uncheckedJob := &copier.Job{Machine: partition.New(time.Now(), partition.Config{Stored: &state.Partition{RecordCount: 1}}, cluster.Bounds{}, partition.OrdinaryRecords)}
	for name, outage := range map[string]struct {
		source observe.Presence
		jobs   []*copier.Job
	}{
		"an unreadable partition": {source: observe.Unknown},
		"an unchecked job":        {source: observe.Present, jobs: []*copier.Job{uncheckedJob}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				guard := New(idleWorkers{}, timeout)
				reviewAllows := func() bool {
					snapshot := snapshotOfMirror(outage.source)
					guard.Watch(snapshot, outage.jobs)
					allowed, err := guard.Allows(t.Context(), snapshot)
					require.NoError(t, err)
					return allowed
				}
				for i := range 2 {
					require.False(t, reviewAllows(), "outage %d has just begun", i)
					time.Sleep(timeout)
					require.True(t, reviewAllows(), "outage %d has lasted for the timeout", i)
					// The source recovers. The review has no change to make, so it does not call Allows.
					guard.Watch(snapshotOfMirror(observe.Present), nil)
					time.Sleep(time.Hour)
				}
			})
		})
	}
}
