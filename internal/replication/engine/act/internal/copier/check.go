package copier

import (
	"context"
	"slices"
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
// With many partitions that can take long. So after the deadline, checkSources returns after the next group
// of partitions in which it finds one intact. The worker then has at least that one to copy, and the next call checks the
// rest. A group shares its requests. The groups grow, so that a distant source costs few round trips, while a slow link
// does not overrun the deadline by much.
func checkSources(ctx context.Context, link *link, tasks []*task, deadline time.Time) error {
	due := tasksDueForCheck(tasks)
	if len(due) == 0 {
		return nil
	}
	bounds, listErrs, err := link.briefRetries.Source.BoundsOrErrors(ctx, partitionsOf(due))
	if err != nil {
		return err
	}
	var listed []*Job
	for _, t := range due {
		if err := listErrs[t.job.Name()]; err != nil {
			t.job.Handle(partition.SourceFailed{Err: err})
		} else {
			listed = append(listed, t.job)
		}
	}
	const groupGrowth = 4
	for size := groupGrowth; len(listed) > 0; size = min(size*groupGrowth, cluster.RangesPerFetch) {
		group := listed[:min(size, len(listed))]
		listed = listed[len(group):]
		if err := checkGroup(ctx, link, group, bounds); err != nil {
			return err
		}
		foundIntact := slices.ContainsFunc(group, (*Job).IsChecked)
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

// checkGroup checks the partitions of some jobs together, and reports each outcome to its job.
func checkGroup(ctx context.Context, link *link, jobs []*Job, bounds map[cluster.Partition]cluster.Bounds) error {
	tails := make([]*observe.Tail, len(jobs))
	for i, job := range jobs {
		tails[i] = tailOf(job, bounds[job.Name()])
	}
	if err := compareTails(ctx, link.briefRetries, tails); err != nil {
		return err
	}
	for i, job := range jobs {
		tail := tails[i]
		checkErr := tail.Err
		// A topic that was deleted and recreated looks like a lost tail, but is no loss, so it counts as an error.
		if checkErr == nil && tail.StopCause != nil {
			checkErr = link.briefRetries.Source.CheckTopicID(ctx, job.Source)
		}
		if cluster.IsFatal(ctx, checkErr) {
			return checkErr
		}
		if checkErr != nil {
			job.Handle(partition.SourceFailed{Err: checkErr})
			continue
		}
		actions := job.Handle(partition.Checked{Source: tail.SourceBounds, Result: tail.TailCheck})
		if err := link.stateLog.Append(ctx, actions.Entries...); err != nil {
			return err
		}
	}
	return nil
}

func tailOf(job *Job, source cluster.Bounds) *observe.Tail {
	return &observe.Tail{
		CopiedPartition: observe.CopiedPartition{
			Source:         job.Source,
			Target:         job.Target,
			Stored:         job.Stored,
			IsMirror:       job.IsMirror(),
			CompactedBelow: job.CompactedBelow(),
		},
		SourceBounds:   source,
		Epoch:          job.CheckedEpoch(),
		ReachedInEpoch: job.OffsetReachedInEpoch(),
	}
}

// compareTails makes three tests, from the cheapest to the most expensive. Its error is fatal.
func compareTails(ctx context.Context, sides observe.Comparer, tails []*observe.Tail) error {
	// The source's log must not end before the position.
	for _, tail := range tails {
		tail.StopCause = observe.CheckSourceEnd(tail.SourceBounds.End, tail.Stored)
	}
	// The source must not have truncated the leader epoch in which the records were read.
	sides.CheckEpochEnds(ctx, tails)
	// The last copied records must be the same on both sides, unless compaction has removed them.
	return sides.CompareAllLastRecords(ctx, tails)
}
