package act

import (
	"context"
	"math"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// jobSet has the job of each partition that the run has seen. A topic that is copied again gets new ones.
type jobSet struct {
	*setup
	byState map[*state.Partition]*copier.Job
}

// jobFor returns a partition's job, which has seen the snapshot.
func (set *jobSet) jobFor(s *observe.Snapshot, p *observe.Partition) *copier.Job {
	j := set.byState[p.Copy()]
	if j == nil {
		options := set.pair.Options
		config := partition.Config{Source: p.SourceRef(), Target: p.TargetRef(), Mirror: p.Topic.Mirror, Stored: p.Copy(), Timeout: options.Timeout}
		j = &copier.Job{Copy: partition.New(s.Began, config, p.Source.Value, set.contentOf(p.Topic)), Waiting: options.Waiting}
		set.byState[p.Copy()] = j
	}
	j.Handle(partition.Observed{At: s.Began, Source: p.Source.Value, Cleanup: cleanupOf(p.Topic)})
	return j
}

// contentOf decides whether a topic may hold an application's positions in other topics. Such records must not
// reach the target before the records that they refer to. A run that does not follow holds nothing back,
// because it stops at about the same moment in all topics.
func (set *jobSet) contentOf(t *observe.Topic) partition.Content {
	patterns := set.pair.Options.PositionTopics
	switch {
	case !set.Follow || t.Mirror == "":
		return partition.Records
	case t.Name == assess.SchemasTopic: // schemas must be ahead of the records that need them
		return partition.Records
	case len(patterns) > 0 && pair.Selected(patterns, nil, t.Name):
		return partition.Positions
	}
	return partition.Undecided
}

func cleanupOf(t *observe.Topic) partition.Cleanup {
	c := t.Configs.Value.Configs
	millis := min(c.Int("delete.retention.ms"), math.MaxInt64/int64(time.Millisecond))
	return partition.Cleanup{Compacts: t.MayCompact(), Deletes: c.Deletes(), TombstoneRetention: time.Duration(millis) * time.Millisecond}
}

// noteCompaction stores which offsets may have been compacted, because their gaps outlast the cleanup.policy
// that made them. It must precede any copy of records or configs.
func noteCompaction(ctx context.Context, sides observe.Comparer, log *state.Log, s *observe.Snapshot, jobs []*copier.Job) error {
	var entries []state.Entry
	for _, t := range s.Topics {
		if t.State != nil && !t.Finished() && assess.Copyable(t) {
			entries = append(entries, s.State.Renote(t.Name, state.Compacted, sides.Compaction(ctx, t))...)
		}
	}
	if err := log.Append(ctx, entries...); err != nil {
		return err
	}
	for _, j := range jobs {
		j.Handle(partition.CompactionNoted{Below: s.Partition(j.Name()).CompactedBelow()})
	}
	return nil
}

// reportJobs adds what the jobs know to the snapshot, and corrects the estimate of what remains.
func reportJobs(o Options, s *observe.Snapshot, jobs []*copier.Job) {
	var remaining int64
	now := time.Now()
	for _, j := range jobs {
		p := s.Partition(j.Name())
		end := j.Goal()
		if o.Follow {
			end = p.Source.Value.Stable
		}
		p.Fault = j.Fault(now, s.Began)
		p.HeldUp = j.HeldUp(s.Began) && (o.Follow || j.Behind())
		_, p.Positions = j.Limit()
		if j.Err() == nil {
			remaining += max(0, end-j.Stored.Next)
		}
	}
	o.Progress.Remaining.Store(remaining)
}
