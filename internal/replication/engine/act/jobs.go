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

// This file connects the jobs with the snapshot of a review. It creates the job of each partition, and tells it what
// the snapshot shows of the source. Later in the review, it adds what the jobs know to the snapshot, so that the
// verdict includes that. Job.Handle passes an event to the job's state machine; package partition declares the events.

// jobSet keeps the job of each partition from one review to the next. The key is the partition's object in the state.
// If a topic is deleted and copied again, the state has new objects, so its partitions get new jobs.
type jobSet struct {
	*setup
	byState map[*state.Partition]*copier.Job
}

// jobFor returns the job of a partition, and creates it if there is none. It also tells the job the source's offsets
// and cleanup policy in the snapshot.
func (set *jobSet) jobFor(s *observe.Snapshot, p *observe.Partition) *copier.Job {
	j := set.byState[p.Stored()]
	if j == nil {
		options := set.pair.Options
		config := partition.Config{Source: p.SourceRef(), Target: p.TargetRef(), MirrorSource: p.Topic.MirrorSource, Stored: p.Stored(), Timeout: options.Timeout}
		j = &copier.Job{Machine: partition.New(s.BeganAt, config, p.SourceBounds.Value, set.contentOf(p.Topic)), OnLastingError: options.OnLastingError}
		set.byState[p.Stored()] = j
	}
	j.Handle(partition.Observed{At: s.BeganAt, Source: p.SourceBounds.Value, Cleanup: cleanupOf(p.Topic)})
	return j
}

// contentOf decides whether a topic holds ordinary records, or an application's checkpoints. Checkpoints must be held
// back until the target has the records that they refer to. The operator can name the topics with checkpoints by
// patterns. For any other, the result is Undecided, and the job decides by the first record.
//
// Only a replica holds checkpoints back, because it can be promoted at any moment. A run that does not follow needs no
// such care: it stops at about the same moment in all topics.
func (set *jobSet) contentOf(t *observe.Topic) partition.Content {
	patterns := set.pair.Options.CheckpointTopics
	switch {
	case !set.Following || !t.SameOffsets(): // the run is not a replica: it does not follow, or it translates the offsets
		return partition.OrdinaryRecords
	case t.Name == assess.SchemasTopic: // a schema registry's topic must be ahead of the records that need its schemas
		return partition.OrdinaryRecords
	case len(patterns) > 0 && pair.Selected(patterns, nil, t.Name): // nil: there are no patterns to exclude
		return partition.Checkpoints
	}
	return partition.Undecided
}

// cleanupOf returns how the source removes a topic's records. It caps delete.retention.ms at what a Duration can hold.
func cleanupOf(t *observe.Topic) partition.Cleanup {
	c := t.SourceConfigs.Value.Effective
	millis := min(c.Int("delete.retention.ms"), math.MaxInt64/int64(time.Millisecond))
	return partition.Cleanup{Compacts: t.MayBeCompacted(), Deletes: c.Deletes(), TombstoneRetention: time.Duration(millis) * time.Millisecond}
}

// storeCompaction stores, for each partition, the offset below which it may have been compacted, and tells its job. The
// present cleanup.policy does not show that: a topic that was compacted last week still lacks those records after its
// policy has changed to delete. A review must therefore call storeCompaction before it copies any records, or any
// change of that policy. sides has the clients of the source and the target.
func storeCompaction(ctx context.Context, sides observe.Comparer, log *state.Log, s *observe.Snapshot, jobs []*copier.Job) error {
	var entries []state.Entry
	for _, t := range s.Topics {
		// Only a topic that the run still copies needs the note: it has an unfinished copy, and is copyable.
		if t.Stored != nil && !t.Finished() && assess.Copyable(t) {
			// The note says either that the topic is compacted now, or at which offsets its logs ended when it ceased
			// to be.
			entries = append(entries, s.State.EntriesToSetNote(t.Name, state.CompactedNote, sides.CompactedNoteValue(ctx, t))...)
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

// reportJobs adds what only the jobs know to the snapshot: whether a partition is failing, waits for an open
// transaction, or holds checkpoints. It also recounts the offsets that remain to be copied, for the progress display.
func reportJobs(o Options, s *observe.Snapshot, jobs []*copier.Job) {
	var remaining int64
	now := time.Now()
	for _, j := range jobs {
		p := s.Partition(j.Name())
		end := j.ReadableAim() // the offset at which a run that does not follow stops
		if o.Following {
			end = p.SourceBounds.Value.LastStable
		}
		p.StopCause = j.StopCause(now, s.BeganAt)
		// An open transaction matters only if the run needs the records after it. A following run always does.
		p.WaitsForTransaction = j.WaitsForTransaction(s.BeganAt) && (o.Following || j.ShortOfAim())
		_, p.HasCheckpoints = j.CheckpointLimit() // only a partition with checkpoints has a limit
		if j.StopErr() == nil {
			remaining += max(0, end-j.Stored.SourcePosition)
		}
	}
	o.Progress.Remaining.Store(remaining)
}
