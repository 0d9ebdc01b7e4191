// Package audit compares the records of a replica with those of its source, in the background. Nothing else would
// notice if the replica lost or changed a record in the middle of a log. Package act calls [Auditor.Review] every few
// seconds, while no records are being copied, and appends the returned entries to the state topic.
//
// # Terms
//
//	run     one process that copies
//	mirror  a partition of the replica, which keeps the source's offsets
//	job     the state machine that copies one partition; see package copier
//	pass    one comparison of a whole partition, up to the source's last stable offset when the pass began
//	step    one call of [Advance], which compares the next part of a pass
//	turn    the steps that one background goroutine makes, for about ten seconds
//	note    a named value in the state topic, from which the replica's status is computed
//
// A pass waits until the mirror has all the records that it covers. The partition whose last pass is the oldest goes
// first. The progress is stored after each turn, so a new run continues where the last one was. A run waits an hour
// between two passes over a partition. A new run does not wait for that hour, because the target may have been repaired
// meanwhile.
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
	// auditTurn is the length of a turn, after which the progress is stored.
	auditTurn = 10 * time.Second
	// auditPause is the time between two passes over a partition.
	auditPause = time.Hour
	// auditRetry is the time until a step is repeated after an error, and auditRecheck after a mismatch.
	auditRetry, auditRecheck = 10 * time.Second, time.Minute
)

// progress is how far the records of a job have been compared.
type progress struct {
	job *copier.Job
	// ComparisonProgress is the part that the state topic keeps.
	state.ComparisonProgress
	// due is the earliest time for the partition's next step.
	due time.Time
	// epoch is the target's leader epoch. It changes when the target restarts, as after a repair.
	epoch int32
	// failed is true if the partition's last turn has ended with an error.
	failed bool
}

// audit is the work on one partition in one turn. The background goroutine reads the field mirror, and fills in
// PassStep and err. It must not use the field progress, which only Review's goroutine may touch.
type audit struct {
	progress    *progress
	mirror      observe.MirrorRange // the offsets that may be compared
	sourceEpoch int32               // the source's leader epoch when the turn began

	// PassStep is the result so far.
	observe.PassStep
	err error
}

// Advance makes the next step of a pass. Outside tests it is [observe.Comparer.AdvancePass], with clients that nothing
// else uses.
type Advance func(context.Context, observe.MirrorRange, state.Pass) (observe.PassStep, error)

// Auditor compares one partition after another. It only reads the jobs.
type Auditor struct {
	advance  Advance
	progress map[*copier.Job]*progress
	// results receives each audit that has ended, and the goroutine closes it at the end of its turn. It is nil if no
	// goroutine is running.
	results chan audit
}

// New returns an Auditor that is idle.
func New(advance Advance) *Auditor {
	return &Auditor{advance: advance, progress: map[*copier.Job]*progress{}}
}

// Review collects the results that the goroutine has delivered, and starts the next turn if the last one has ended. It
// does not wait. It returns the entries that store the progress, the mismatches, and how recently all mirrors were
// compared.
func (a *Auditor) Review(ctx context.Context, s *observe.Snapshot, jobs []*copier.Job) []state.Entry {
	entries := a.collect(time.Now(), s.State)
	all := a.progressOf(s, jobs)
	if a.results == nil {
		due := dueAudits(s, all)
		a.results = make(chan audit, len(due))
		go a.compare(ctx, due, a.results)
	}
	if asOf := comparedAsOf(s, all); asOf > 0 {
		entries = append(entries, s.State.EntriesToSetNote("", state.RecordsComparedNote, time.UnixMilli(asOf).UTC().Format(time.RFC3339))...)
	}
	return entries
}

// progressOf returns the progress of each job. A job that is new to the Auditor starts with the progress that an
// earlier run has stored.
func (a *Auditor) progressOf(s *observe.Snapshot, jobs []*copier.Job) []*progress {
	all := make([]*progress, len(jobs))
	for i, j := range jobs {
		if a.progress[j] == nil {
			a.progress[j] = &progress{job: j, ComparisonProgress: s.Topic(j.Name().Topic).Stored.ComparisonProgress(j.Name().Index)}
		}
		all[i] = a.progress[j]
	}
	return all
}

// collect takes the audits that have ended, without waiting for more, and returns the entries that store their
// outcomes.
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

// comparedAsOf returns when the oldest of the mirrors' last complete passes began, in Unix milliseconds. All that the
// source held then has been compared. It returns 0 if some mirror has no job, or no complete pass.
func comparedAsOf(s *observe.Snapshot, all []*progress) int64 {
	partitions := 0
	for _, t := range s.Topics {
		if !t.Promoted() { // a promoted topic has been opened to producers, and is no longer a mirror
			partitions += max(1, len(t.Partitions)) // a topic that could not be read lists no partitions, but has some
		}
	}
	if len(all) == 0 || len(all) < partitions {
		return 0
	}
	return slices.MinFunc(all, byLastPass).ComparedAsOfMs
}

func byLastPass(a, b *progress) int { return cmp.Compare(a.ComparedAsOfMs, b.ComparedAsOfMs) }

// auditable reports whether a comparison makes sense. It does not if the job is failing, or knows already that it may
// have missed a tombstone, because the mirror may then differ for a known reason.
func auditable(j *copier.Job) bool {
	return j.CheckedAndRunning() && !j.Stored.HasStaleKeys && !j.Stored.KeysUnknown()
}

// dueAudits returns the audits for the next turn, with the partition whose last pass is the oldest first. It begins a
// new pass for each due partition that has none under way.
func dueAudits(s *observe.Snapshot, all []*progress) (due []audit) {
	for _, made := range slices.SortedStableFunc(slices.Values(all), byLastPass) {
		j := made.job // made is the progress that the comparison has made in this job's partition
		p, pass := s.Partition(j.Name()), &made.Pass
		if made.epoch != p.TargetBounds.Value.LeaderEpoch {
			made.epoch, made.due = p.TargetBounds.Value.LeaderEpoch, time.Time{} // the target has restarted, so compare at once
		}
		// Without the topic's configs, it is unknown whether compaction could explain a difference.
		if !auditable(j) || !p.Topic.SourceConfigs.Known() || s.BeganAt.Before(made.due) {
			continue
		}
		if pass.BeganAtMs == 0 { // no pass is under way
			*pass = state.Pass{BeganAtMs: s.BeganAt.UnixMilli(), End: p.SourceBounds.Value.LastStable}
		}
		// If the source's log has become shorter, the mirror may never reach the old end, and the pass would wait for
		// ever.
		pass.End = min(pass.End, p.SourceBounds.Value.LastStable)
		if j.Stored.TargetEnd < pass.End { // the mirror lacks records that the pass covers
			continue
		}
		// Start is the first offset that both sides should have. It is the highest of the source's log start offset,
		// the target's, and the offset below which the source had deleted its records before they were copied.
		//
		// Below CompactedBelow, either side may have compacted, so only the latest value of each key must agree there.
		mirror := observe.MirrorRange{
			CopiedRange:    observe.CopiedRange{Source: j.Source, Target: j.Target, SourcePosition: j.Stored.TargetEnd, TargetEnd: j.Stored.TargetEnd},
			Start:          max(p.SourceBounds.Value.Start, j.Stored.TargetStart, j.Stored.SkippedBelow),
			CompactedBelow: j.CompactedBelow(),
		}
		due = append(due, audit{progress: made, sourceEpoch: j.CheckedEpoch(), PassStep: observe.PassStep{Pass: *pass}, mirror: mirror})
	}
	return due
}

// compare is the goroutine of one turn. It advances each audit until its pass is done, fails or finds a mismatch, and
// returns when the time is used up. Only the steps that succeed count towards that time. Otherwise a partition whose
// requests time out would use up every turn, and the others would never be compared.
func (a *Auditor) compare(ctx context.Context, due []audit, results chan<- audit) {
	defer close(results)
	var spent time.Duration
	for _, c := range due {
		for !c.Done && spent < auditTurn {
			began := time.Now()
			c.PassStep, c.err = a.advance(ctx, c.mirror, c.Pass)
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

// outcome applies the result of an audit to the partition's progress, and decides when the partition is next due. It
// returns the entries that store the progress and any error or mismatch. It ignores a result that may only be due to a
// change during the turn.
func (c audit) outcome(now time.Time, stored *state.State) (entries []state.Entry) {
	made := c.progress
	j, name := made.job, c.mirror.Source.Partition
	if !j.TargetStillHas(stored, c.mirror.TargetEnd) {
		return nil
	}
	// During the turn, the job may have failed, or the source may have restarted or begun to compact.
	changed := !auditable(j) || j.CheckedEpoch() != c.sourceEpoch || j.CompactedBelow() != c.mirror.CompactedBelow
	if changed && (c.err != nil || c.Mismatch != "") {
		return nil // that change may be the cause, and the job deals with it by itself
	}
	// note sets a note of the topic, and an empty value removes it.
	note := func(key, value string) { entries = append(entries, stored.EntriesToSetNote(name.Topic, key, value)...) }
	if c.err == nil {
		note(state.ComparisonErrorNote(name.Index), "")
	} else if made.failed { // report only the second error in a row, because one may be from an outage that has ended
		note(state.ComparisonErrorNote(name.Index), c.err.Error())
	}
	made.Pass, made.failed = c.Pass, c.err != nil
	switch {
	case c.err != nil:
		made.due = now.Add(auditRetry)
	case c.Mismatch != "":
		made.due = now.Add(auditRecheck)
		note(state.MismatchNote(name.Index), c.Mismatch)
	case c.Done:
		made.due = now.Add(auditPause)
		made.ComparisonProgress = state.ComparisonProgress{ComparedAsOfMs: c.Pass.BeganAtMs}
		note(state.MismatchNote(name.Index), "")
	}
	note(state.ComparisonProgressNote(name.Index), made.String())
	return entries
}

// Wait discards the remaining results, and returns when the goroutine has ended. The caller must first cancel the
// context that it has passed to Review.
func (a *Auditor) Wait() {
	for more := a.results != nil; more; {
		_, more = <-a.results
	}
	a.results = nil
}
