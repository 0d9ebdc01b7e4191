package audit

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the three parts of a turn: Review chooses the partitions, a goroutine compares them, and a later Review
// draws the conclusions.

const (
	turnLength = 10 * time.Second

	// How long a partition rests before its next step.
	restAfterError    = 10 * time.Second
	restAfterMismatch = time.Minute
	restAfterPass     = time.Hour
)

// audit is the work on one partition in one turn.
type audit struct {
	progress    *progress           // the turn's goroutine must not use it
	mirror      observe.MirrorRange // the offsets that may be compared
	sourceEpoch int32               // the source's leader epoch, as the job knew it when the turn began

	// The turn's goroutine fills in the outcome of its last step.
	step observe.PassStep
	err  error
}

// dueAudits returns the audits for the next turn. The partition whose last complete pass is the oldest goes first.
func dueAudits(snapshot *observe.Snapshot, partitions []*progress) (due []audit) {
	for _, p := range slices.SortedStableFunc(slices.Values(partitions), byLastCompletePass) {
		observed := snapshot.Partition(p.job.Name())
		p.wakeIfTargetRestarted(observed.TargetBounds.Value.LeaderEpoch)
		resting := snapshot.BeganAt.Before(p.restsUntil)
		// Without the topic's configs, it is unknown whether compaction could explain a difference.
		if resting || !auditable(p.job) || !observed.Topic.SourceConfigs.Known() {
			continue
		}
		source := observed.SourceBounds.Value
		p.beginOrContinuePass(snapshot.BeganAt, source.LastStable)
		mirrorHasWholePass := p.job.Stored.TargetEnd >= p.stored.Pass.End
		if mirrorHasWholePass {
			due = append(due, audit{
				progress:    p,
				mirror:      rangeToCompare(p.job, source.Start),
				sourceEpoch: p.job.CheckedEpoch(),
				step:        observe.PassStep{Pass: p.stored.Pass},
			})
		}
	}
	return due
}

// wakeIfTargetRestarted ends the partition's rest if the target has a new leader epoch, as it has after a repair.
func (p *progress) wakeIfTargetRestarted(targetEpoch int32) {
	if targetEpoch != p.targetEpoch {
		p.targetEpoch = targetEpoch
		p.restsUntil = time.Time{}
	}
}

// auditable reports whether a comparison makes sense. The job must have checked that the source's log was not truncated,
// must not have stopped, and must not suspect that it has missed a tombstone. Otherwise a difference would prove nothing.
func auditable(job *copier.Job) bool {
	return job.CheckedAndRunning() && !job.Stored.HasStaleKeys && !job.Stored.KeysUnknown()
}

func (p *progress) beginOrContinuePass(now time.Time, sourceLastStable int64) {
	pass := &p.stored.Pass
	underWay := pass.BeganAtMs != 0
	if !underWay {
		*pass = state.Pass{BeganAtMs: now.UnixMilli(), End: sourceLastStable}
	}
	// If the source's log has become shorter, the mirror may never reach the old end, and the pass would wait for ever.
	pass.End = min(pass.End, sourceLastStable)
}

// rangeToCompare returns the offsets that both sides should have. They begin where both logs do, and after any records
// that the job has skipped because the source had deleted them.
func rangeToCompare(job *copier.Job, sourceStart int64) observe.MirrorRange {
	end := job.Stored.TargetEnd
	return observe.MirrorRange{
		CopiedRange:    observe.CopiedRange{Source: job.Source, Target: job.Target, SourcePosition: end, TargetEnd: end},
		Start:          max(sourceStart, job.Stored.TargetStart, job.Stored.SkippedBelow),
		CompactedBelow: job.CompactedBelow(), // below it, only the latest value of each key must agree
	}
}

// runTurn is the goroutine of one turn. It advances each audit until its pass is done, fails or finds a mismatch, and
// returns when the time is used up. Only the steps that succeed count towards that time. Otherwise a partition whose
// requests time out would use up every turn, and the others would never be compared.
func (a *Auditor) runTurn(ctx context.Context, due []audit, results chan<- audit) {
	defer close(results)
	var spent time.Duration
	for _, current := range due {
		for !current.step.Done && spent < turnLength {
			beganAt := time.Now()
			current.step, current.err = a.advance(ctx, current.mirror, current.step.Pass)
			if current.foundProblem() {
				break
			}
			spent += time.Since(beganAt)
		}
		results <- current
		if spent >= turnLength {
			return
		}
	}
}

func (a audit) foundProblem() bool { return a.err != nil || a.step.Mismatch != "" }

// conclude applies the outcome of an audit to the partition's progress, and decides how long the partition rests. It
// returns the entries that store the progress and any error or mismatch. It drops the outcome if the mirror has lost
// records or was copied again during the turn, because the compared records may then be gone.
func (a audit) conclude(now time.Time, currentState *state.State) (entries []state.Entry) {
	p := a.progress
	if !p.job.TargetStillHas(currentState, a.mirror.TargetEnd) {
		return nil
	}
	if a.foundProblem() && a.conditionsChanged() {
		return nil // the change may be the cause, and the job deals with it by itself
	}
	topic, index := a.mirror.Source.Topic, a.mirror.Source.Index
	setNote := func(key, value string) {
		entries = append(entries, currentState.EntriesToSetNote(topic, key, value)...)
	}
	removeNote := func(key string) { setNote(key, "") }

	if a.err == nil {
		removeNote(state.ComparisonErrorNote(index))
	} else if p.lastTurnFailed { // report only the second error in a row, because one may be from a brief outage
		setNote(state.ComparisonErrorNote(index), a.err.Error())
	}
	p.lastTurnFailed = a.err != nil
	p.stored.Pass = a.step.Pass
	switch {
	case a.err != nil:
		p.restsUntil = now.Add(restAfterError)
	case a.step.Mismatch != "":
		p.restsUntil = now.Add(restAfterMismatch)
		setNote(state.MismatchNote(index), a.step.Mismatch)
	case a.step.Done:
		p.restsUntil = now.Add(restAfterPass)
		p.stored = state.ComparisonProgress{ComparedAsOfMs: a.step.Pass.BeganAtMs} // with no pass under way
		removeNote(state.MismatchNote(index))
	}
	setNote(state.ComparisonProgressNote(index), p.stored.String())
	return entries
}

// conditionsChanged reports whether something has happened during the turn that could explain a problem.
func (a audit) conditionsChanged() bool {
	job := a.progress.job
	sourceRestarted := job.CheckedEpoch() != a.sourceEpoch
	compactionChanged := job.CompactedBelow() != a.mirror.CompactedBelow
	return !auditable(job) || sourceRestarted || compactionChanged
}
