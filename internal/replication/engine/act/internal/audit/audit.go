// Package audit compares the records that a following run has copied with the source's, beside the copy. Nothing else
// notices what a mirror loses in the middle of its log.
//
// A pass over a partition covers what the source held when it began, so it waits until that is copied. The partition
// whose last pass is the oldest goes first, and the progress is stored after each turn. So a new run continues where
// the last one was. It does not wait for the pause, because the target may have been repaired meanwhile.
package audit

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

const (
	// auditTurn is how long the comparison goes on before its progress is stored.
	auditTurn = 10 * time.Second
	// auditPause is the time between two passes over a partition.
	auditPause = time.Hour
	// A pass repeats a step auditRetry after an error, and auditRecheck after a mismatch.
	auditRetry, auditRecheck = 10 * time.Second, time.Minute
)

// progress is how far the records of a job have been compared.
type progress struct {
	job *copier.Job
	state.Comparison
	// due is when it goes on.
	due time.Time
	// epoch is the target's leader epoch. It changes when the target restarts, as after a repair.
	epoch int32
	// failed says that the last turn has ended with an error.
	failed bool
}

// audit is one turn of a partition.
type audit struct {
	progress    *progress
	mirror      observe.Mirror
	sourceEpoch int32

	observe.Step
	err error
}

// Advance is [observe.Comparer.Advance], with clients of its own.
type Advance func(context.Context, observe.Mirror, state.Pass) (observe.Step, error)

// Auditor compares one partition after another. It only reads the jobs.
type Auditor struct {
	advance  Advance
	progress map[*copier.Job]*progress
	// results gets each audit of the goroutine, which then closes it. It is nil if none is running.
	results chan audit
}

// New returns an Auditor that is idle.
func New(advance Advance) *Auditor {
	return &Auditor{advance: advance, progress: map[*copier.Job]*progress{}}
}

// Review returns the entries for the turns that have ended, and starts those that are due.
func (a *Auditor) Review(ctx context.Context, s *observe.Snapshot, jobs []*copier.Job) []state.Entry {
	entries := a.collect(time.Now(), s.State)
	all := a.progressOf(s, jobs)
	if a.results == nil {
		due := dueAudits(s, all)
		a.results = make(chan audit, len(due))
		go a.compare(ctx, due, a.results)
	}
	if asOf := comparedAsOf(s, all); asOf > 0 {
		entries = append(entries, s.State.Renote("", state.RecordsCompared, time.UnixMilli(asOf).UTC().Format(time.RFC3339))...)
	}
	return entries
}

// progressOf returns the progress of each job. That of a new one is what an earlier run has stored.
func (a *Auditor) progressOf(s *observe.Snapshot, jobs []*copier.Job) []*progress {
	all := make([]*progress, len(jobs))
	for i, j := range jobs {
		if a.progress[j] == nil {
			a.progress[j] = &progress{job: j, Comparison: s.Topic(j.Name().Topic).State.Comparison(j.Name().Index)}
		}
		all[i] = a.progress[j]
	}
	return all
}

func (a *Auditor) collect(now time.Time, stored *state.State) (entries []state.Entry) {
	for {
		select {
		case c, more := <-a.results:
			if !more {
				a.results = nil
				return entries
			}
			entries = append(entries, c.outcome(now, stored)...)
		default:
			return entries
		}
	}
}

// comparedAsOf returns the Unix milliseconds as of which all mirrors have been compared, or 0.
func comparedAsOf(s *observe.Snapshot, all []*progress) int64 {
	partitions := 0
	for _, t := range s.Topics {
		if !t.Promoted() {
			partitions += max(1, len(t.Partitions)) // an unknown topic shows none
		}
	}
	if len(all) == 0 || len(all) < partitions {
		return 0
	}
	return slices.MinFunc(all, byLastPass).AsOf
}

func byLastPass(a, b *progress) int { return cmp.Compare(a.AsOf, b.AsOf) }

// auditable reports whether the job knows of no reason why its copy should differ or be unreadable.
func auditable(j *copier.Job) bool {
	return j.Active() && !j.Stored.Stale && !j.Stored.KeysUnknown()
}

// dueAudits begins the passes that are due, and returns those that can go on, in order.
func dueAudits(s *observe.Snapshot, all []*progress) (due []audit) {
	for _, made := range slices.SortedStableFunc(slices.Values(all), byLastPass) {
		j := made.job
		p, pass := s.Partition(j.Name()), &made.Pass
		if made.epoch != p.Target.Value.Epoch {
			made.epoch, made.due = p.Target.Value.Epoch, time.Time{}
		}
		if !auditable(j) || !p.Topic.Configs.Known() || s.Began.Before(made.due) {
			continue
		}
		if pass.Began == 0 {
			*pass = state.Pass{Began: s.Began.UnixMilli(), End: p.Source.Value.Stable}
		}
		pass.End = min(pass.End, p.Source.Value.Stable) // the source can lose what was not copied
		if j.Stored.End < pass.End {
			continue
		}
		due = append(due, audit{progress: made, sourceEpoch: j.Epoch(), Step: observe.Step{Pass: *pass}, mirror: observe.Mirror{
			KeyRange:       observe.KeyRange{Source: j.Source, Target: j.Target, Next: j.Stored.End, End: j.Stored.End},
			Start:          max(p.Source.Value.Start, j.Stored.TargetStart, j.Stored.SourceStart),
			CompactedBelow: j.CompactedBelow(),
		}})
	}
	return due
}

// compare works for one turn. Only the steps that succeed count towards it, so that no partition starves the others.
func (a *Auditor) compare(ctx context.Context, due []audit, results chan<- audit) {
	defer close(results)
	var spent time.Duration
	for _, c := range due {
		for !c.Done && spent < auditTurn {
			began := time.Now()
			c.Step, c.err = a.advance(ctx, c.mirror, c.Pass)
			if c.err != nil || c.Mismatch != "" {
				break
			}
			spent += time.Since(began)
		}
		results <- c
		if spent >= auditTurn {
			return
		}
	}
}

// outcome updates the progress, and returns the entries that store it and the findings.
func (c audit) outcome(now time.Time, stored *state.State) (entries []state.Entry) {
	made := c.progress
	j, name := made.job, c.mirror.Source.Partition
	if !j.StillHolds(stored, c.mirror.End) {
		return nil
	}
	changed := !auditable(j) || j.Epoch() != c.sourceEpoch || j.CompactedBelow() != c.mirror.CompactedBelow
	if changed && (c.err != nil || c.Mismatch != "") {
		return nil // a change of the source may be the cause, which the job finds out by itself
	}
	note := func(key, value string) { entries = append(entries, stored.Renote(name.Topic, key, value)...) }
	if c.err == nil {
		note(state.UncomparedKey(name.Index), "")
	} else if made.failed { // a single error may be from an outage that has ended
		note(state.UncomparedKey(name.Index), c.err.Error())
	}
	made.Pass, made.failed = c.Pass, c.err != nil
	switch {
	case c.err != nil:
		made.due = now.Add(auditRetry)
	case c.Mismatch != "":
		made.due = now.Add(auditRecheck)
		note(state.MismatchKey(name.Index), c.Mismatch)
	case c.Done:
		made.due = now.Add(auditPause)
		made.Comparison = state.Comparison{AsOf: c.Pass.Began}
		note(state.MismatchKey(name.Index), "")
	}
	note(state.ComparisonKey(name.Index), made.String())
	return entries
}

// Wait returns when no comparison is running. Their context must have ended.
func (a *Auditor) Wait() {
	for more := a.results != nil; more; {
		_, more = <-a.results
	}
	a.results = nil
}
