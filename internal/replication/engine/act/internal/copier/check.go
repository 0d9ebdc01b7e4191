package copier

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file checks that the source still has the records that were copied from it. If it has lost its tail, its new
// records reuse offsets that were copied already, and the job must stop for good.

// checkSources checks the partition of each job that asks for it, as a job does at the start of a run and after a
// change of leader.
//
// With many partitions that can take long. So once the deadline has passed, checkSources returns after the next
// partition that it finds intact. The worker then has at least that one to copy, and the next call checks the rest.
func checkSources(ctx context.Context, link *link, tasks []*task, deadline time.Time) error {
	due := tasksDueForCheck(tasks)
	if len(due) == 0 {
		return nil
	}
	bounds, listErrs, err := link.briefRetries.Source.BoundsOrErrors(ctx, partitionsOf(due))
	if err != nil {
		return err
	}
	for _, t := range due {
		job := t.job
		source, checkErr := bounds[job.Name()], listErrs[job.Name()]
		var result observe.TailCheck
		if checkErr == nil {
			result, checkErr = checkSource(ctx, link.briefRetries, job, source)
		}
		if cluster.IsFatal(ctx, checkErr) {
			return checkErr
		}
		if checkErr != nil {
			job.Handle(partition.SourceFailed{Err: checkErr})
			continue
		}
		actions := job.Handle(partition.Checked{Source: source, Result: result})
		if err := link.stateLog.Append(ctx, actions.Entries...); err != nil {
			return err
		}
		foundIntact := job.IsChecked()
		if foundIntact && time.Now().After(deadline) {
			break
		}
	}
	return nil
}

func tasksDueForCheck(tasks []*task) (due []*task) {
	for _, t := range tasks {
		actions := t.job.Handle(partition.Polled{})
		if actions.NextStep == partition.CheckSource {
			due = append(due, t)
		}
	}
	return due
}

// checkSource checks one partition. The result has a StopCause if the source has lost its tail. A topic that was
// deleted and recreated would look the same, but is no loss, so checkSource returns an error for it.
func checkSource(ctx context.Context, sides observe.Comparer, job *Job, source cluster.Bounds) (observe.TailCheck, error) {
	result, err := compareTails(ctx, sides, job, source)
	if err != nil || result.StopCause == nil {
		return result, err
	}
	return result, sides.Source.CheckTopicID(ctx, job.Source)
}

// compareTails makes three tests, from the cheapest to the most expensive.
func compareTails(ctx context.Context, sides observe.Comparer, job *Job, source cluster.Bounds) (observe.TailCheck, error) {
	// The source's log must not end before the position.
	if loss := observe.CheckSourceEnd(source.End, job.Stored); loss != nil {
		return observe.TailCheck{StopCause: loss}, nil
	}
	// The source must not have truncated the leader epoch in which the records were read.
	loss, err := sides.CheckEpochEnd(ctx, job.Source, job.CheckedEpoch(), job.OffsetReachedInEpoch(), source)
	if loss != nil || err != nil {
		return observe.TailCheck{StopCause: loss}, err
	}
	// The last copied records must be the same on both sides, unless compaction has removed them.
	copied := observe.CopiedPartition{
		Source:         job.Source,
		Target:         job.Target,
		Stored:         job.Stored,
		IsMirror:       job.IsMirror(),
		CompactedBelow: job.CompactedBelow(),
	}
	return sides.CompareLastRecords(ctx, copied, source)
}
