package failedjobs

import (
	"context"
	"iter"
)

// Source serves queries. It is a [Client], or the gateway's own share service, which authorizes nothing.
type Source interface {
	QueryJobs(ctx context.Context, group, topic string, q Query) (Report, error)
}

// Selection is some of a group's failed jobs.
type Selection struct {
	topics []string
	job    *ID
}

// All selects all failed jobs of some topics.
func All(topics ...string) Selection { return Selection{topics: topics} }

// One selects a job, if it has failed.
func One(job ID) Selection { return Selection{[]string{job.Topic}, &job} }

// List yields the selected jobs, and fetches a page at a time. In each topic, the kept jobs come first, by partition and
// offset, and then the open dead letters in the order of their logs. An error ends the sequence.
func List(ctx context.Context, source Source, group string, s Selection) iter.Seq2[Job, error] {
	return func(yield func(Job, error) bool) {
		for _, topic := range s.topics {
			for next := new(Cursor); next != nil; {
				report, err := source.QueryJobs(ctx, group, topic, Query{Job: s.job, Cursor: *next})
				if err != nil {
					yield(Job{}, err)
					return
				}
				for _, job := range report.Jobs {
					if !yield(job, nil) {
						return
					}
				}
				next = report.Next
			}
		}
	}
}

// Count adds a job of a list to the tally that an action would have.
func (t *Tally) Count(action Action, job Job) {
	switch {
	case job.State == Expired && action == Retry:
		t.Expired++
	case job.State == Expired, job.State == DeadLetter:
		t.Letters++
	default:
		t.Kept++
	}
}

// PreviewReset returns the effect of new start offsets, which are given by topic and partition.
func PreviewReset(ctx context.Context, source Source, group string, starts map[string]map[int32]int64) (effect ResetEffect, _ error) {
	for topic, byPartition := range starts {
		if len(byPartition) == 0 {
			continue
		}
		report, err := source.QueryJobs(ctx, group, topic, Query{Reset: byPartition})
		if err != nil {
			return ResetEffect{}, err
		}
		effect.Repeated += report.Reset.Repeated
		effect.SkippedKept += report.Reset.SkippedKept
	}
	return effect, nil
}
