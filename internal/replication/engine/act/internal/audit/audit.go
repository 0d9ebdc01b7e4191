// Package audit compares the records of a mirroring run's target with those of its source, in the background. Nothing else would
// notice if the target lost or changed a record in the middle of a log. Each of its partitions is a mirror,
// which keeps the source's offsets, and has a job, which copies its records.
//
// A pass compares one whole partition, up to the source's last stable offset when the pass began. That can take long,
// so a pass is made in small steps, and a background goroutine makes such steps for a turn of about ten seconds.
// Package act calls [Auditor.Review] every few seconds, while no records are being copied. Review collects the results
// of the last turn, and starts the next.
//
// The progress and any mismatch are stored as notes, which are named values in the state topic. The run's status is
// computed from them, and after a restart the run continues each pass where it was. A partition rests for an hour
// between two passes, but not across a restart, because the target may have been repaired meanwhile.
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

// Auditor compares one partition after another. It only reads the jobs.
type Auditor struct {
	advance  Advance
	progress map[*copier.Job]*progress
	// An audit is the work on one partition in one turn. results receives each with its outcome, and is closed at the
	// end of the turn. It is nil between turns.
	results chan audit
}

// Advance makes the next step of a pass. Outside tests it is [observe.Comparer.AdvancePass], with clients that nothing
// else uses.
type Advance func(context.Context, observe.MirrorRange, state.Pass) (observe.PassStep, error)

// progress is how far the records of one partition have been compared.
type progress struct {
	job *copier.Job
	// stored has the pass that is under way, and in ComparedAsOfMs the time when the last complete pass began.
	stored         state.ComparisonProgress
	restsUntil     time.Time
	targetEpoch    int32 // the target's leader epoch when it was last seen
	lastTurnFailed bool
}

// New returns an Auditor that is idle.
func New(advance Advance) *Auditor {
	return &Auditor{advance: advance, progress: map[*copier.Job]*progress{}}
}

// Review collects the results that are ready, and starts the next turn if the last one has ended. It does not wait. It
// returns the entries that the caller must append to the state topic.
func (a *Auditor) Review(ctx context.Context, snapshot *observe.Snapshot, jobs []*copier.Job) []state.Entry {
	entries := a.collect(time.Now(), snapshot.State)
	partitions := a.progressOf(snapshot, jobs)
	if a.results == nil {
		due := dueAudits(snapshot, partitions) // omits the partitions that rest, or cannot be compared yet
		a.results = make(chan audit, len(due))
		go a.runTurn(ctx, due, a.results)
	}
	if asOfMs := comparedAsOf(snapshot, partitions); asOfMs > 0 {
		asOf := time.UnixMilli(asOfMs).UTC().Format(time.RFC3339)
		entries = append(entries, snapshot.State.EntriesToSetNote(state.NoTopic, state.RecordsComparedNote, asOf)...)
	}
	return entries
}

// collect takes the results that are ready, without waiting for more, and returns the entries that store them.
func (a *Auditor) collect(now time.Time, current *state.State) (entries []state.Entry) {
	for {
		select {
		case result, open := <-a.results:
			if !open {
				a.results = nil
				return entries
			}
			entries = append(entries, result.conclude(now, current)...)
		default:
			return entries
		}
	}
}

// progressOf returns the progress of each job. A job that is new to the Auditor starts with the progress that the state
// topic has.
func (a *Auditor) progressOf(snapshot *observe.Snapshot, jobs []*copier.Job) []*progress {
	partitions := make([]*progress, len(jobs))
	for i, job := range jobs {
		if a.progress[job] == nil {
			storedTopic := snapshot.Topic(job.Name().Topic).Stored
			a.progress[job] = &progress{job: job, stored: storedTopic.ComparisonProgress(job.Name().Index)}
		}
		partitions[i] = a.progress[job]
	}
	return partitions
}

// comparedAsOf returns a time, in Unix milliseconds, such that all records that the source held then have been compared.
// It returns 0 if some mirror has no job, or no complete pass.
func comparedAsOf(snapshot *observe.Snapshot, partitions []*progress) int64 {
	mirrorCount := 0
	for _, topic := range snapshot.Topics {
		if !topic.Promoted() { // a promoted topic has been opened to producers, and has no mirrors any more
			mirrorCount += max(1, len(topic.Partitions)) // a topic that could not be read lists none, but has some
		}
	}
	if len(partitions) == 0 || len(partitions) < mirrorCount {
		return 0
	}
	oldest := slices.MinFunc(partitions, byLastCompletePass)
	return oldest.stored.ComparedAsOfMs
}

func byLastCompletePass(a, b *progress) int {
	return cmp.Compare(a.stored.ComparedAsOfMs, b.stored.ComparedAsOfMs)
}

// Wait discards the remaining results, and returns when the goroutine has ended. The caller must first cancel the
// context that it has passed to Review.
func (a *Auditor) Wait() {
	if a.results == nil {
		return
	}
	for range a.results {
	}
	a.results = nil
}
