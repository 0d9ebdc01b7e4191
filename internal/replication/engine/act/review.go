package act

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// reviewSteps lists the steps of a review in order, each with the kinds of run that take it. A step adds what it learns
// to the snapshot, on which the verdict is made afterwards.
var reviewSteps = []struct {
	kinds kind
	do    func(*review, context.Context) error
}{
	{anyKind, (*review).scheduleSettings},
	{anyKind, (*review).takeSnapshot},

	// Records. Compaction makes the sides differ, so the comparisons need to know which offsets may be compacted.
	{anyKind, (*review).noteCompaction},
	{anyKind, (*review).compareKeys},
	{mirroring, (*review).auditRecords},
	{anyKind, (*review).addJobStatus},

	// Commits. A group may switch to the target as soon as its commits are there, and could rewind if it found a lower
	// leader epoch. So the epochs are raised first. Trimming comes last, because it keeps the records that the target's
	// commits still need.
	{withMirrors, (*review).noteDeletedTopics},
	{withMirrors, (*review).raiseLeaderEpochs},
	{anyKind, (*review).copyCommits},
	{withMirrors, (*review).trimMirrors},

	// Progress.
	{finishing, (*review).measureCopies},
	{anyKind, (*review).checkProgress},

	// Settings. What is copied depends on whether the run has caught up. A replica gets its access from syncSettings.
	{anyKind &^ replica, (*review).addAccess},
	{withMirrors, (*review).syncSettings},

	{ending, (*review).pauseIfIdle},
}

// review is what the steps of one review hand on to later steps.
type review struct {
	run *Run

	settingsDue bool              // from scheduleSettings: it is time to compare all settings again
	snapshot    *observe.Snapshot // from takeSnapshot

	justCaughtUp bool // from checkProgress: the run has caught up in this review
	idle         bool // from checkProgress: the run must go on, but its workers have nothing to fetch

	// comparedAllSettings is from syncSettings: its comparison included the users, and reused no topic configs from an
	// earlier review. settingsDue only asks for a comparison. storeVerdict needs a complete one to clear a lost tail.
	comparedAllSettings bool
}

// Review takes a snapshot, copies everything but records, and publishes the verdict. If earlier is not nil, the verdict
// also names the clients that have used the source since that snapshot, which the finish command needs to know.
func (r *Run) Review(ctx context.Context, earlier *observe.Snapshot) error {
	r.copyTimeThisReview = 0
	v := &review{run: r}
	// RefreshErrors drops the errors of earlier reviews that the steps do not report again.
	if err := r.Findings.RefreshErrors(func() error { return v.takeSteps(ctx) }); err != nil {
		return err
	}
	r.publish(v.snapshot, r.verdictOn(v.snapshot, earlier))
	if err := r.recorder.storeVerdict(ctx, v.snapshot, r.Verdict, v.comparedAllSettings); err != nil {
		return err
	}
	// A run that stores nothing for a while counts as dead, and a replica would take over from it.
	return r.pair.StateLog.KeepAlive(ctx)
}

func (v *review) takeSteps(ctx context.Context) error {
	for _, step := range reviewSteps {
		if !v.run.kind.is(step.kinds) {
			continue
		}
		if err := step.do(v, ctx); err != nil {
			return err
		}
	}
	return nil
}

// scheduleSettings decides whether this review compares all settings, which only runs with mirrors do periodically. It
// also tells the observer how old the topic configs that it reuses may be.
func (v *review) scheduleSettings(context.Context) error {
	r := v.run
	switch {
	case r.kind.is(mirrorFinish):
		v.settingsDue = true
	case r.kind.is(withMirrors):
		v.settingsDue = time.Since(r.settingsAsOf) >= r.settingsInterval()
	}
	r.Observer.ConfigsMaxAge = r.settingsInterval()
	if v.settingsDue || r.kind.is(finishing) {
		r.Observer.ConfigsMaxAge = 0
	}
	return nil
}

// takeSnapshot reads both sides, creates the topics and partitions that the target lacks, and renews the run's jobs.
func (v *review) takeSnapshot(ctx context.Context) (err error) {
	v.snapshot, v.run.jobs, err = v.run.preparer.prepare(ctx)
	if err != nil {
		return err
	}
	v.run.tailGuard.Watch(v.snapshot, v.run.jobs)
	return nil
}

func (v *review) noteCompaction(ctx context.Context) error {
	return v.run.storeCompaction(ctx, v.snapshot)
}

// compareKeys starts the background comparisons of keys that are due, and stores the results of those that have ended.
func (v *review) compareKeys(ctx context.Context) error {
	return v.run.keyComparer.Review(ctx, v.run.jobs)
}

// auditRecords does the same for the background comparison of the mirrors' records with the source's.
func (v *review) auditRecords(ctx context.Context) error {
	results := v.run.auditor.Review(ctx, v.snapshot, v.run.jobs)
	return v.run.pair.StateLog.Append(ctx, results...)
}

func (v *review) addJobStatus(context.Context) error {
	v.run.addJobStatusTo(v.snapshot)
	return nil
}

func (v *review) noteDeletedTopics(ctx context.Context) error {
	return v.run.recorder.storeDeletedTopics(ctx, v.snapshot)
}

func (v *review) raiseLeaderEpochs(ctx context.Context) error {
	v.run.mirrors.raiseLeaderEpochs(ctx, v.snapshot)
	return nil
}

func (v *review) copyCommits(ctx context.Context) error {
	return v.run.commits.Sync(ctx, v.snapshot, v.run.jobs)
}

// trimMirrors deletes the mirrors' records that the source has deleted.
func (v *review) trimMirrors(ctx context.Context) error {
	checkDeletedGroups := v.settingsDue // that takes requests, so it is done as rarely as comparing the settings
	return v.run.mirrors.trim(ctx, v.snapshot, v.run.jobs, checkDeletedGroups)
}

// measureCopies adds the copies' sizes, from which the verdict tells whether the source's retention would delete records
// once a topic is finished.
func (v *review) measureCopies(ctx context.Context) error {
	return v.run.Observer.AddUsage(ctx, v.snapshot)
}

// checkProgress decides whether the run has caught up.
func (v *review) checkProgress(context.Context) error {
	waiting, err := v.isWaiting()
	if err != nil {
		return err
	}
	copying := slices.ContainsFunc(v.run.jobs, func(job *copier.Job) bool { return !job.StoppedOrCaughtUp() })
	v.idle = waiting && !copying
	v.justCaughtUp = !v.run.caughtUp && !copying && !waiting
	if v.justCaughtUp {
		v.run.caughtUp = true
	}
	return nil
}

// isWaiting reports whether the run must go on even if its workers have nothing to fetch. It waits for a new
// partition that a broker does not show yet, and fails if that takes too long. Until it has caught up, it also waits
// for unknown facts, and for jobs that have work left. A fact is a value in a snapshot, and is present, absent, or
// unknown, as after a failed request.
func (v *review) isWaiting() (bool, error) {
	r := v.run
	awaitsNewPartition, err := r.preparer.awaitsNewPartition(v.snapshot)
	if awaitsNewPartition || r.caughtUp {
		return awaitsNewPartition, err
	}
	awaitsUnknownFact := r.verdictOn(v.snapshot, nil).AwaitsRetry()
	hasWorkLeft := func(job *copier.Job) bool {
		// Records behind a transaction that stays open are not worth waiting for.
		if job.ShortOfAim() && !job.WaitsForTransaction(v.snapshot.BeganAt) {
			return true
		}
		// If the job may have missed a tombstone, the run must compare the keys of both sides before it ends.
		const goesBeyondAim = false // an ending run stops at the aim
		return r.kind.is(ending) && job.KeyComparisonDue(goesBeyondAim)
	}
	return awaitsUnknownFact || slices.ContainsFunc(r.jobs, hasWorkLeft), nil
}

// rereadsSettings reports whether this review compares the settings that earlier reviews have copied already. It does
// when scheduleSettings says so, and once more when the run has caught up. Otherwise it only does what those reviews
// have missed, such as the configs of a new topic.
func (v *review) rereadsSettings() bool { return v.settingsDue || v.justCaughtUp }

// addAccess adds the ACLs and quotas that the target lacks.
func (v *review) addAccess(ctx context.Context) error {
	if v.rereadsSettings() {
		v.run.access.markOutdated()
	}
	return v.run.access.copy(ctx, v.snapshot, v.run.caughtUp)
}

// syncSettings makes the settings of a target with mirrors equal to the source's, if they are to be compared now.
func (v *review) syncSettings(ctx context.Context) (err error) {
	r := v.run
	if v.rereadsSettings() || r.settings.hasUncomparedMirror(v.snapshot) {
		r.settingsAsOf = v.snapshot.ConfigsAsOf()
		err = r.syncAndStoreSettings(ctx, v.snapshot)
		reusedOlderConfigs := r.settingsAsOf.Before(v.snapshot.BeganAt)
		v.comparedAllSettings = r.settings.usersCompared && !reusedOlderConfigs
	}
	// Review drops each error that is not reported again, so a review without a comparison repeats those of the last one.
	r.Findings.Put(r.settings.failures...)
	return err
}

// pauseIfIdle keeps an ending run from spinning, because its workers return at once if they have nothing to fetch.
func (v *review) pauseIfIdle(ctx context.Context) error {
	if !v.idle {
		return nil
	}
	return backoff.Sleep(ctx, copier.IdlePause)
}
