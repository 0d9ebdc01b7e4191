package act

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/internal/feature/migrate/observe"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// This file compares the records that a following run has copied with the source's, beside the copy. Nothing else
// notices what a mirror loses in the middle of its log. Each partition is compared at the start, and then repeatedly.

const (
	// auditRate is the most bytes per second that the comparison reads, from both sides together.
	auditRate = 2 << 20
	// auditPause is the time between two comparisons of a partition, and auditRetry that after a failure or a mismatch.
	auditPause, auditRetry = time.Hour, time.Minute
)

// auditClock says when a job's records were compared.
type auditClock struct {
	// asOf is when the last complete comparison began, and next when another is due.
	asOf, next time.Time
	// epoch is the target's leader epoch then. It changes when the target restarts, as after a repair.
	epoch int32
}

// audit is one comparison of a partition.
type audit struct {
	job *job
	observe.KeyRange
	from        int64
	compacts    bool
	sourceEpoch int32
	began       time.Time

	last int64 // of a mismatch, or -1
	keys observe.KeyDifference
	err  error
}

// auditor compares one partition after another.
type auditor struct {
	observe.Comparer
	// results gets each comparison of the goroutine, which then closes it. It is nil if none is running.
	results chan audit
}

// review returns the entries for the comparisons that have ended, and starts those that are due.
func (a *auditor) review(ctx context.Context, log *state.Log, s *observe.Snapshot, jobs []*job) (entries []state.Entry) {
	for ready := true; ready && a.results != nil; {
		select {
		case c, more := <-a.results:
			if !more {
				a.results = nil
			} else {
				entries = append(entries, c.outcome(ctx, log)...)
			}
		default:
			ready = false
		}
	}
	if a.results == nil {
		a.start(ctx, s, jobs)
	}
	oldest := s.Began
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			if !t.Promoted() && (p.Copy() == nil || !p.Source.Present() || !p.Target.Present()) { // it has no job
				return entries
			}
		}
	}
	for _, j := range jobs {
		if j.audit.asOf.Before(oldest) {
			oldest = j.audit.asOf
		}
	}
	if oldest.IsZero() || len(jobs) == 0 {
		return entries
	}
	return append(entries, s.State.Renote("", state.RecordsCompared, oldest.UTC().Format(time.RFC3339))...)
}

func (a *auditor) start(ctx context.Context, s *observe.Snapshot, jobs []*job) {
	var due []audit
	for _, j := range jobs {
		p := s.Partition(j.source.Partition)
		if !j.confirmed || j.stopped != nil || j.state.Stale || j.state.KeysUnknown() || !p.Topic.Configs.Known() ||
			s.Began.Before(j.audit.next) && j.audit.epoch == p.Target.Value.Epoch {
			continue
		}
		j.audit.epoch = p.Target.Value.Epoch
		due = append(due, audit{
			job: j, KeyRange: observe.KeyRange{Source: j.source, Target: j.target, Next: j.state.End, End: j.state.End}, last: -1,
			from: max(p.Source.Value.Start, j.state.TargetStart, j.state.SourceStart), compacts: j.keys.compacts, sourceEpoch: j.epoch, began: s.Began,
		})
	}
	if len(due) == 0 {
		return
	}
	results := make(chan audit, len(due))
	a.results = results
	go func() {
		defer close(results)
		for _, c := range due {
			if c.compacts { // each side compacts at its own time, so only the last record of each key must agree
				c.keys, c.err = a.Keys(ctx, c.KeyRange)
			} else {
				c.last, c.err = a.LastMismatch(ctx, c.KeyRange, c.from)
			}
			results <- c
		}
	}()
}

// outcome returns the entry that stores or withdraws a mismatch.
func (c audit) outcome(ctx context.Context, log *state.Log) []state.Entry {
	j, name := c.job, c.Source.Partition
	if j.audit.next = time.Now().Add(auditRetry); log.State.Partition(name) != j.state || j.state.End < c.End {
		return nil // the copy was replaced, or has lost its tail
	}
	kept, err := c.keys.Kept(ctx, log, name, true)
	var mismatch string
	switch {
	case cmp.Or(c.err, err) != nil:
		return nil
	case c.last < 0 && kept+c.keys.Changed == 0:
		j.audit.next = time.Now().Add(auditPause)
	case !j.confirmed || j.epoch != c.sourceEpoch || j.keys.compacts != c.compacts || j.state.KeysUnknown():
		return nil // the source has changed meanwhile, which the job finds out by itself
	case c.compacts:
		mismatch = fmt.Sprintf("the target lacks the last record of %d keys, or has another", kept+c.keys.Changed)
	default:
		mismatch = fmt.Sprintf("the target lacks records of the source, or has others, up to offset %d", c.last)
	}
	j.audit.asOf = c.began
	return log.State.Renote(name.Topic, state.MismatchKey(name.Index), mismatch)
}

// wait returns when no comparison is running. Their context must have ended.
func (a *auditor) wait() {
	for more := a.results != nil; more; {
		_, more = <-a.results
	}
	a.results = nil
}
