package act

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// Review takes a snapshot, copies everything but records, and publishes the verdict. If earlier is not nil, the verdict
// also names the clients that have used the source since that snapshot, which the finish command needs to know.
func (r *Run) Review(ctx context.Context, earlier *observe.Snapshot) error {
	r.copyTimeThisReview = 0
	settingsDue := r.scheduleSettings()
	var snapshot *observe.Snapshot
	err := r.Findings.RefreshErrors(func() (err error) { // drops the earlier errors that these steps do not report again
		snapshot, err = r.runReviewSteps(ctx, settingsDue)
		return err
	})
	if err != nil {
		return err
	}
	r.publish(snapshot, r.verdictOn(snapshot, earlier))
	if err := r.recorder.storeVerdict(ctx, snapshot, r.Verdict, r.comparedAllSettings(snapshot)); err != nil {
		return err
	}
	// A run that stores nothing for a while counts as dead, and a replica would take over from it.
	return r.pair.StateLog.KeepAlive(ctx)
}

// scheduleSettings reports whether this review must compare all settings. With mirrors, that is due periodically, and
// in every review of the finish command. It also tells the observer how old the topic configs that it reuses may be.
func (r *Run) scheduleSettings() (due bool) {
	due = r.pair.SameOffsets() && (r.Finishing || time.Since(r.settingsAsOf) >= r.settingsInterval())
	r.Observer.ConfigsMaxAge = r.settingsInterval()
	if due || r.Finishing {
		r.Observer.ConfigsMaxAge = 0
	}
	return due
}

// runReviewSteps takes a snapshot, and copies everything but records.
func (r *Run) runReviewSteps(ctx context.Context, settingsDue bool) (snapshot *observe.Snapshot, err error) {
	snapshot, r.jobs, err = r.preparer.prepare(ctx)
	if err != nil {
		return nil, err
	}
	r.tailGuard.Watch(snapshot, r.jobs)
	if err := r.reviewRecords(ctx, snapshot); err != nil {
		return nil, err
	}
	r.addJobStatusTo(snapshot)
	if err := r.reviewCommitsAndMirrors(ctx, snapshot, settingsDue); err != nil {
		return nil, err
	}
	return snapshot, r.reviewProgressAndSettings(ctx, snapshot, settingsDue)
}

// reviewRecords starts the background comparisons of both sides' keys and records that are due, and stores the results
// of those that have ended. Compaction makes the sides differ, so it first stores which offsets may be compacted.
func (r *Run) reviewRecords(ctx context.Context, snapshot *observe.Snapshot) error {
	if err := r.storeCompaction(ctx, snapshot); err != nil {
		return err
	}
	if err := r.keyComparer.Review(ctx, r.jobs); err != nil {
		return err
	}
	if r.env.isMirroring() {
		results := r.auditor.Review(ctx, snapshot, r.jobs)
		if err := r.pair.StateLog.Append(ctx, results...); err != nil {
			return err
		}
	}
	return nil
}

// reportEqualKeys follows up on the warning that a partition's keys have yet to be compared.
func (r *Run) reportEqualKeys(partition cluster.Partition) {
	if r.OnResolved != nil {
		r.OnResolved(partition.String() + ": the keys of both sides have been compared, and are equal")
	}
}

// reviewCommitsAndMirrors copies the commits, and deletes the mirrors' records that the source has deleted. It raises
// the mirrors' leader epochs first, because a group may switch to the target as soon as its commits are there, and
// could rewind if it found a lower epoch.
func (r *Run) reviewCommitsAndMirrors(ctx context.Context, snapshot *observe.Snapshot, settingsDue bool) error {
	if snapshot.SameOffsets {
		if err := r.recorder.storeDeletedTopics(ctx, snapshot); err != nil {
			return err
		}
	}
	r.mirrors.raiseLeaderEpochs(ctx, snapshot)
	if err := r.commits.Sync(ctx, snapshot, r.jobs); err != nil {
		return err
	}
	if snapshot.SameOffsets {
		checkDeletedGroups := settingsDue // that takes requests, so it is done as rarely as comparing the settings
		if err := r.mirrors.trim(ctx, snapshot, r.jobs, checkDeletedGroups); err != nil {
			return err
		}
	}
	if r.Finishing { // the verdict needs the copies' sizes, to tell whether the source's retention would delete records
		return r.Observer.AddUsage(ctx, snapshot)
	}
	return nil
}

// reviewProgressAndSettings decides whether the run has caught up. It then copies the settings, and compares all of
// them again if that is due or the run has just caught up.
func (r *Run) reviewProgressAndSettings(ctx context.Context, snapshot *observe.Snapshot, settingsDue bool) error {
	waiting, err := r.isWaiting(snapshot)
	if err != nil {
		return err
	}
	copying := slices.ContainsFunc(r.jobs, func(job *copier.Job) bool { return !job.StoppedOrCaughtUp() })
	justCaughtUp := !r.caughtUp && !copying && !waiting
	if justCaughtUp {
		r.caughtUp = true
	}
	err = r.copySettings(ctx, snapshot, settingsDue || justCaughtUp)
	// Review drops each error that is not reported again. Settings are not compared in every review, so this repeats
	// the errors from the last time that they were.
	r.Findings.Put(r.settings.failures...)
	if err != nil {
		return err
	}
	if waiting && !copying && !r.Following { // the workers would return at once, and the run would spin
		return backoff.Sleep(ctx, copier.IdlePause)
	}
	return nil
}

// isWaiting reports whether the run must go on even if its workers have nothing to fetch. It waits for a new
// partition that a broker does not show yet, and fails if that takes too long. Until it has caught up, it also waits
// for unknown facts, and for jobs that have work left.
func (r *Run) isWaiting(snapshot *observe.Snapshot) (bool, error) {
	awaitsNewPartition, err := r.preparer.awaitsNewPartition(snapshot)
	if awaitsNewPartition || r.caughtUp {
		return awaitsNewPartition, err
	}
	awaitsUnknownFact := r.verdictOn(snapshot, nil).AwaitsRetry()
	hasWorkLeft := func(job *copier.Job) bool {
		// Records behind a transaction that stays open are not worth waiting for.
		if job.ShortOfAim() && !job.WaitsForTransaction(snapshot.BeganAt) {
			return true
		}
		// If the job may have missed a tombstone, the run must compare the keys of both sides before it ends.
		return !r.Following && job.KeyComparisonDue(r.Following)
	}
	return awaitsUnknownFact || slices.ContainsFunc(r.jobs, hasWorkLeft), nil
}

// copySettings copies access, and the settings of mirrors. Unless compareAll is true, it only does what earlier calls
// have missed, such as the configs of a new topic.
func (r *Run) copySettings(ctx context.Context, snapshot *observe.Snapshot, compareAll bool) error {
	if compareAll {
		r.access.markOutdated() // so that copy reads the ACLs and quotas again
	}
	if err := r.access.copy(ctx, snapshot, r.caughtUp); err != nil {
		return err
	}
	if snapshot.SameOffsets && (compareAll || r.settings.hasUncomparedMirror(snapshot)) {
		r.settingsAsOf = snapshot.ConfigsAsOf()
		return r.syncSettings(ctx, snapshot)
	}
	return nil
}

// syncSettings makes the target's settings equal to the source's as far as it may, and stores what remains different.
func (r *Run) syncSettings(ctx context.Context, snapshot *observe.Snapshot) error {
	settings, err := r.settings.sync(ctx, snapshot)
	if err != nil {
		return err
	}
	return r.recorder.storeSourceSummary(ctx, snapshot, settings)
}

// verdictOn returns the verdict on a snapshot, together with what only this run knows.
func (r *Run) verdictOn(snapshot, earlier *observe.Snapshot) *assess.Verdict {
	// A fact may be unknown for this long before that is an error. A Timeout of zero is no limit.
	unknownTimeout := cmp.Or(r.pair.Options.Timeout, math.MaxInt64)
	if r.Following {
		unknownTimeout = assess.MaxLag
	}
	run := &assess.Run{
		Following: r.Following, Finishing: r.Finishing, RemovesCommits: r.RemovesCommits,
		Findings: r.Findings.Sorted(), Differences: r.settings.differences, SettingsComparedAt: r.settingsAsOf,
		UnknownTimeout: unknownTimeout, CommitMark: r.commits.PendingMark(), QuietRule: r.QuietRule,
	}
	return assess.Assess(assess.Input{
		Snapshot: snapshot, EarlierSnapshot: earlier, PreviousVerdict: r.Verdict, Options: r.pair.Options, Run: run,
	})
}

// publish reports the verdict's new findings, and makes it the run's latest.
func (r *Run) publish(snapshot *observe.Snapshot, verdict *assess.Verdict) {
	for _, finding := range verdict.NewFindings(r.Verdict) {
		if r.OnFinding != nil {
			r.OnFinding(finding)
		}
	}
	r.Snapshot, r.Verdict = snapshot, verdict
	r.Progress.Verdict.Store(verdict)
}

// comparedAllSettings reports whether this review has compared both the users and freshly read topic configs.
func (r *Run) comparedAllSettings(snapshot *observe.Snapshot) bool {
	// settingsAsOf is earlier if this review has not compared settings, or has reused the configs of an older snapshot.
	comparedFreshConfigs := r.settingsAsOf.Equal(snapshot.BeganAt)
	return comparedFreshConfigs && r.settings.usersCompared
}
