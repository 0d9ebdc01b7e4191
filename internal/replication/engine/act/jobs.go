package act

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file tells the jobs what a review's snapshot shows, and adds what they know to that snapshot. A job is a state
// machine, and its method Handle takes an event.

// jobSet keeps the job of each partition from one review to the next. Its key is the partition's pointer in the state,
// and not its name, so that a topic that is deleted and copied again gets new jobs.
type jobSet struct {
	env      *environment
	byStored map[*state.Partition]*copier.Job
}

// jobFor returns the job of a partition, and creates it if there is none. It also tells the job the source's present
// offsets and cleanup policy.
func (s *jobSet) jobFor(snapshot *observe.Snapshot, p *observe.Partition) *copier.Job {
	job := s.byStored[p.Stored()]
	if job == nil {
		config := partition.Config{
			Source: p.SourceRef(), Target: p.TargetRef(), MirrorSource: p.Topic.MirrorSource,
			Stored: p.Stored(), Timeout: s.env.pair.Options.Timeout,
		}
		machine := partition.New(snapshot.BeganAt, config, p.SourceBounds.Value, s.contentOf(p.Topic))
		job = &copier.Job{Machine: machine, OnLastingError: s.env.pair.Options.OnLastingError}
		s.byStored[p.Stored()] = job
	}
	job.Handle(partition.Observed{At: snapshot.BeganAt, Source: p.SourceBounds.Value, Cleanup: cleanupOf(p.Topic)})
	return job
}

// contentOf decides whether a topic holds an application's checkpoints, which must be held back until the target has
// the records that they refer to. Only a mirroring run needs that, because its target can be promoted at any
// moment, while one topic is still far behind another.
//
// The operator can name such topics by patterns. For any other, the job decides by the first record.
func (s *jobSet) contentOf(topic *observe.Topic) partition.Content {
	patterns := s.env.pair.Options.CheckpointTopics
	matchesTopic := func(pattern string) bool { return pair.Match(pattern, topic.Name) }
	switch {
	case !s.env.kind.is(mirroring):
		return partition.OrdinaryRecords
	case topic.Name == assess.SchemasTopic: // a schema registry's topic must be ahead of the records that need its schemas
		return partition.OrdinaryRecords
	case slices.ContainsFunc(patterns, matchesTopic):
		return partition.Checkpoints
	}
	return partition.Undecided
}

// cleanupOf returns how the source removes a topic's records.
func cleanupOf(topic *observe.Topic) partition.Cleanup {
	const maxDurationMs = math.MaxInt64 / int64(time.Millisecond)
	configs := topic.SourceConfigs.Value.Effective
	retention := time.Duration(min(configs.Int("delete.retention.ms"), maxDurationMs)) * time.Millisecond
	return partition.Cleanup{Compacts: topic.MayBeCompacted(), Deletes: configs.Deletes(), TombstoneRetention: retention}
}

// storeCompaction stores in a note below which offsets each topic may have been compacted, and tells the jobs. The
// present cleanup.policy does not show that: a topic that was compacted last week still lacks those records after its
// policy has changed to delete. A review must therefore store the note before it copies records or a new policy.
func (r *Run) storeCompaction(ctx context.Context, snapshot *observe.Snapshot) error {
	comparer := r.workers.Comparer()
	var entries []state.Entry
	for _, topic := range snapshot.Topics {
		isBeingCopied := topic.Stored != nil && !topic.Finished() && assess.Copyable(topic)
		if isBeingCopied {
			note := comparer.CompactedNoteValue(ctx, topic)
			entries = append(entries, snapshot.State.EntriesToSetNote(topic.Name, state.CompactedNote, note)...)
		}
	}
	if err := r.pair.StateLog.Append(ctx, entries...); err != nil {
		return err
	}
	for _, job := range r.jobs {
		job.Handle(partition.CompactionNoted{Below: snapshot.Partition(job.Name()).CompactedBelow()})
	}
	return nil
}

// addJobStatusTo adds what only the jobs know to a snapshot: whether a partition has stopped, waits for an open
// transaction, or holds checkpoints. It also counts the offsets that remain to be copied, for the progress display.
func (r *Run) addJobStatusTo(snapshot *observe.Snapshot) {
	var remainingCount int64
	now := time.Now()
	for _, job := range r.jobs {
		p := snapshot.Partition(job.Name())
		copyUpTo := job.ReadableAim() // the aim, or an earlier offset if a transaction is open there
		if r.kind.is(following) {
			copyUpTo = p.SourceBounds.Value.LastStable
		}
		p.StopCause = job.StopCause(now, snapshot.BeganAt)
		// An open transaction matters only if the run needs the records after it. A following run always does.
		p.WaitsForTransaction = job.WaitsForTransaction(snapshot.BeganAt) && (r.kind.is(following) || job.ShortOfAim())
		_, p.HasCheckpoints = job.CheckpointLimit()
		if job.StopErr() == nil {
			remainingCount += max(0, copyUpTo-job.Stored.SourcePosition)
		}
	}
	r.Progress.Remaining.Store(remainingCount)
}
