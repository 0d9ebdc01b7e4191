package act

import (
	"cmp"
	"context"
	"math"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/monitor"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/provision"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file has the main loop of a run. Start claims the state topic. CatchUp then alternates between Review and the
// workers, and refresh lists the steps of a review in their order. The callers are Copy (follow.go) and the command
// finish (package cutover), which also calls Review by itself.

// Run alternates between reviews and copying records.
type Run struct {
	Options
	Observer *observe.Observer  // takes the snapshots
	Target   provision.Target   // changes the target's topics and access
	Profile  *provision.Profile // the target's limits and default configs
	// Findings are the warnings and errors about the run's own actions. Each review drops the errors that have gone.
	Findings assess.Findings
	// QuietRule is nil, except in the command finish. It says how long each topic must have received no records on the
	// source before it can be finished.
	QuietRule *assess.QuietRule
	// Snapshot and Verdict are those of the last review.
	Snapshot *observe.Snapshot
	Verdict  *assess.Verdict

	pair    *pair.Pair
	beganAt time.Time
	// generation is the number of claims that the state had when New was called. An in-gateway replica stores its own
	// claim only if there has been no other since, so it never interrupts a command that has started meanwhile.
	generation int64
	// setup and parts are zero until the run has started.
	setup *setup
	parts

	jobs []*copier.Job // of the last review
	// caughtUp becomes true once the run has copied what the source held when CatchUp began, as far as it can.
	caughtUp bool
	// settingsReadAt is when the settings were read for their last comparison. That may have reused the topic configs
	// of an earlier snapshot, and settingsReadAt is then the time of that snapshot.
	settingsReadAt time.Time
	// copiedDuringReview is how long the workers have copied during this review; see whileCopying.
	copiedDuringReview time.Duration
}

// New returns a run that has not started.
func New(p *pair.Pair, o Options) *Run {
	if o.Progress == nil {
		o.Progress = &monitor.Progress{}
	}
	if o.Interval <= 0 {
		o.Interval = 2 * time.Second
	}
	o.RemovesCommits = o.RemovesCommits || p.Options.InGateway() // an in-gateway replica always removes commits
	return &Run{
		Options: o, Observer: observe.New(p, briefRetryLimit), Target: provision.Target{Pair: p}, Findings: assess.Findings{OnNew: o.OnFinding},
		pair: p, beganAt: time.Now(), generation: p.State().Generation(),
	}
}

// Start opens both sides, and takes over from any other run. scope says which topics and groups to copy. selection is
// what the operator has asked for, which is stored as the default of later commands.
func (r *Run) Start(ctx context.Context, scope pair.Scope, selection pair.Selection) error {
	source, target, err := r.pair.Open(ctx)
	if err != nil {
		return err
	}
	return r.start(ctx, source, target, scope, selection)
}

// start prepares the target, builds the run's parts, and stores its claim. The pair must be open already, so start does
// not wait for the source.
func (r *Run) start(ctx context.Context, source, target cluster.Metadata, scope pair.Scope, selection pair.Selection) (err error) {
	r.Profile, err = r.Target.Profile(ctx, target)
	if err != nil {
		return err
	}
	if r.pair.Options.Offsets == "" && !r.pair.State().Started() { // nobody has chosen the mode
		r.Findings.Add(assess.Warning, assess.OffsetsSubject, "they will differ on the target, so applications that store their own, such as Kafka Streams, Flink and Spark, "+
			"skip or repeat records; --offsets same keeps them, and --offsets translated turns this warning off")
	}
	// Translated batches must be so small that the consumers' quotas on the target let them through.
	batchBytes, err := r.Target.BatchLimit(ctx, MaxBatchBytes, &r.Findings)
	if err != nil {
		return err
	}
	// The options decide the mode only until a first run has started, and the state decides it afterwards. CreateState
	// reloads the state, so ask before it: if another run has started in the other mode meanwhile, the claim below must
	// fail on that mismatch.
	same := r.pair.SameOffsets()
	if err := r.Target.CreateState(ctx); err != nil {
		return err
	}
	producer, err := r.pair.Target.NewProducerID(ctx)
	if err != nil {
		return err
	}
	pool, err := copier.NewPool(r.pair, copier.Config{
		Following: r.Following, SameOffsets: same, BatchBytes: batchBytes, RequestLimit: r.Profile.RequestLimit, Rate: r.Rate, RetryLimit: briefRetryLimit, Progress: r.Progress,
	})
	if err != nil {
		return err
	}
	r.setup = &setup{Options: r.Options, pair: r.pair, scope: scope, observer: r.Observer, target: r.Target, profile: r.Profile, findings: &r.Findings}
	r.parts, err = newParts(r.setup, pool, producer)
	if err != nil {
		return err
	}
	if r.setup.isReplica() {
		// Requests about groups can be slow. The observer and package commits send them through this hook, so this
		// makes the workers copy records meanwhile, and keeps the replica from falling behind.
		r.Observer.RunSlowRequests = r.whileCopying
	}
	return r.claim(ctx, source, selection, same)
}

// claim stores in the state topic that this run has taken over.
func (r *Run) claim(ctx context.Context, source cluster.Metadata, selection pair.Selection, same bool) error {
	host, _ := os.Hostname()
	claim := state.Claim{SourceClusterID: source.ID, Host: host, Selection: selection, ByFinishOrPromote: r.Finishing, SameOffsets: same}
	if r.pair.Options.InGateway() {
		return r.pair.StateLog.ClaimForGateway(ctx, claim, r.generation)
	}
	return r.pair.StateLog.Claim(ctx, claim)
}

// CatchUp alternates reviews and copying until each partition has reached its aim, or cannot get further. A following
// run goes on until ctx ends.
//
// A partition's aim is the source's log end offset in the run's latest snapshot. A new run has none yet, and takes the
// aims from its first review.
func (r *Run) CatchUp(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer r.keys.Wait()
	defer r.auditor.Wait()
	defer cancel()
	for _, j := range r.jobs {
		j.Handle(partition.Aimed{End: r.Snapshot.Partition(j.Name()).SourceBounds.Value.End})
	}
	r.caughtUp = false
	var previousReview time.Duration // how long the review before the latest one took
	for {
		began := time.Now()
		if err := r.Review(ctx, nil); err != nil {
			return err
		}
		if r.caughtUp && !r.Following {
			return nil
		}
		if r.setup.isReplica() { // nobody restarts a replica after an error, so it retries its stopped partitions itself
			for _, j := range r.jobs {
				j.Handle(partition.Resumed{})
			}
		}
		review := time.Since(began) - r.copiedDuringReview // how long the review has kept the workers from copying
		phase := r.copyPhase(review, previousReview)
		previousReview = review
		if err := r.pool.Copy(ctx, r.Snapshot, r.jobs, phase); err != nil {
			return err
		}
	}
}

// copyPhase returns how long the workers copy before the next review: five times as long as a review takes, but between
// 1 and 15 intervals. So a run spends most of its time on records, however many topics and groups there are. The
// shorter of the last two reviews counts, because a single long one only shows an outage.
func (r *Run) copyPhase(review, previousReview time.Duration) time.Duration {
	phase := 5 * min(review, previousReview)
	return max(r.Interval, min(phase, 15*r.Interval))
}

// Review does everything but copy records, and publishes the verdict. earlier is nil, or an older snapshot that the
// command finish passes. The verdict then also names the clients that have used the source since that snapshot.
func (r *Run) Review(ctx context.Context, earlier *observe.Snapshot) error {
	r.copiedDuringReview = 0
	// With mirrors, all settings are compared every intervalsPerComparison intervals, and in each review of the command
	// finish.
	settingsDue := r.pair.SameOffsets() && (r.Finishing || time.Since(r.settingsReadAt) >= intervalsPerComparison*r.Interval)
	r.Observer.ConfigsMaxAge = intervalsPerComparison * r.Interval
	if settingsDue || r.Finishing {
		r.Observer.ConfigsMaxAge = 0 // read the configs now, instead of using those of an earlier snapshot
	}
	var s *observe.Snapshot
	err := r.Findings.RefreshErrors(func() (err error) {
		s, r.jobs, err = r.preparer.prepare(ctx)
		if err != nil {
			return err
		}
		r.guard.Watch(r.jobs) // the partitions that the guard checks for a lost tail
		return r.refresh(ctx, s, settingsDue)
	})
	if err != nil {
		return err
	}
	v := r.assess(s, earlier)
	for _, f := range v.NewFindings(r.Verdict) {
		if r.OnFinding != nil {
			r.OnFinding(f)
		}
	}
	r.Snapshot, r.Verdict = s, v
	r.Progress.Verdict.Store(v)
	// The recorder needs to know whether this review has compared all settings, because only then does it know that no
	// change is waiting. reviewSettings sets settingsReadAt to the start of the snapshot only if it has compared
	// freshly read configs.
	allCompared := r.settingsReadAt.Equal(s.BeganAt) && r.settings.usersCompared
	if err := r.recorder.store(ctx, s, v, allCompared); err != nil {
		return err
	}
	// An in-gateway replica takes over from a command that stores nothing for a while. KeepAlive prevents that by storing
	// an empty entry now and then.
	return r.pair.StateLog.KeepAlive(ctx)
}

// assess returns the verdict on the snapshot s, together with what only this run knows.
func (r *Run) assess(s, earlier *observe.Snapshot) *assess.Verdict {
	// timeout is how long a fact may be unknown before that is an error. A Timeout of zero is no limit.
	timeout := cmp.Or(r.pair.Options.Timeout, math.MaxInt64)
	if r.Following {
		timeout = assess.MaxLag
	}
	run := &assess.Run{
		Following: r.Following, Finishing: r.Finishing, RemovesCommits: r.RemovesCommits,
		Findings: r.Findings.Sorted(), Differences: r.settings.differences, SettingsComparedAt: r.settingsReadAt,
		UnknownTimeout: timeout, CommitMark: r.commits.PendingMark(), QuietRule: r.QuietRule,
	}
	return assess.Assess(assess.Input{Snapshot: s, EarlierSnapshot: earlier, PreviousVerdict: r.Verdict, Options: r.pair.Options, Run: run})
}

// refresh does the steps of a review that follow the snapshot. It copies the commits, settings and access, and decides
// whether the run has caught up. Each step must report its errors again in every call, because Review drops the errors
// that are not repeated.
func (r *Run) refresh(ctx context.Context, s *observe.Snapshot, settingsDue bool) error {
	if err := r.reviewRecords(ctx, s); err != nil {
		return err
	}
	// A group may switch to the target as soon as its commits are there. Its consumers could rewind if they had seen a
	// higher leader epoch on the source than the mirror has. So raise the mirrors' leader epochs before the commits are
	// copied.
	r.mirrors.raiseLeaderEpochs(ctx, s)
	if err := r.commits.Sync(ctx, s, r.jobs); err != nil {
		return err
	}
	if s.SameOffsets {
		// Among other upkeep, the mirrors now delete the records that the source has deleted.
		if err := r.mirrors.maintain(ctx, s, r.jobs, settingsDue); err != nil {
			return err
		}
	}
	// Finish is about to give the copies the source's retention limits. AddUsage adds their sizes to the snapshot, so
	// that the verdict can tell whether those limits would delete records.
	if r.Finishing {
		if err := r.Observer.AddUsage(ctx, s); err != nil {
			return err
		}
	}
	waiting, err := r.waiting(s)
	if err != nil {
		return err
	}
	copying := slices.ContainsFunc(r.jobs, func(j *copier.Job) bool { return !j.StoppedOrCaughtUp() })
	justCaughtUp := !r.caughtUp && !copying && !waiting
	if justCaughtUp {
		r.caughtUp = true
	}
	err = r.reviewSettings(ctx, s, settingsDue || justCaughtUp)
	// Repeat the errors of the last comparison of settings, even if this review has made none, or they would be
	// dropped.
	r.Findings.Put(r.settings.failures...)
	if err != nil {
		return err
	}
	// The run must go on, but the workers have nothing to copy and would return at once. Pause, or CatchUp would spin.
	if waiting && !copying && !r.Following {
		return backoff.Sleep(ctx, copier.IdlePause)
	}
	return nil
}

// reviewRecords starts the background comparisons of keys and records that are due, and stores the results of those
// that have ended. It then adds the health of each job to the snapshot.
func (r *Run) reviewRecords(ctx context.Context, s *observe.Snapshot) error {
	// Compacted offsets differ between the sides, so the comparisons must first know which those may be.
	if err := storeCompaction(ctx, r.pool.Comparer(), r.pair.StateLog, s, r.jobs); err != nil {
		return err
	}
	if err := r.keys.Review(ctx, r.jobs); err != nil {
		return err
	}
	if r.setup.isReplica() {
		entries := r.auditor.Review(ctx, s, r.jobs)
		if err := r.pair.StateLog.Append(ctx, entries...); err != nil {
			return err
		}
	}
	reportJobs(r.Options, s, r.jobs)
	return nil
}

// reviewSettings copies access, and the settings of mirrors. If due is true, it compares everything again. Otherwise it
// only does what earlier calls have missed, such as the configs of a new topic.
func (r *Run) reviewSettings(ctx context.Context, s *observe.Snapshot, due bool) error {
	if due {
		r.access.markOutdated() // so that copy reads the ACLs and quotas again
	}
	// A run that is not following copies access only once it has caught up. An in-gateway replica skips this step,
	// because compareSettings copies its access.
	if err := r.access.copy(ctx, s, r.caughtUp); err != nil {
		return err
	}
	if s.SameOffsets && (due || r.settings.hasUncomparedMirror(s)) {
		r.settingsReadAt = s.ConfigsAsOf() // when the oldest of the snapshot's topic configs were read
		return r.compareSettings(ctx, s)
	}
	return nil
}

// compareSettings makes the target's settings equal to the source's as far as it may, and stores what remains
// different.
func (r *Run) compareSettings(ctx context.Context, s *observe.Snapshot) error {
	settings, err := r.settings.sync(ctx, s)
	if err != nil {
		return err
	}
	return r.recorder.storeSourceSummary(ctx, s, settings.ACLs, settings.Quotas)
}

// SetLastQuotas is the last step of the command finish. It sets the quotas that were left out because they could
// throttle the migration, and stores the outcome.
func (r *Run) SetLastQuotas(ctx context.Context) error {
	if err := r.access.addQuotas(ctx, r.Snapshot); err != nil {
		return err
	}
	// With mirrors, the state lists the quotas that the target lacks, for promote to set. Bring that list up to date.
	if r.pair.SameOffsets() {
		if err := r.compareSettings(ctx, r.Snapshot); err != nil {
			return err
		}
	}
	return r.recorder.storeQuotaProblem(ctx)
}

// waiting reports whether the run must go on even if its workers have nothing to fetch. For example, a partition
// has not begun, a transaction still hides records, or keys have yet to be compared.
func (r *Run) waiting(s *observe.Snapshot) (bool, error) {
	// A partition that has not begun always counts. The reasons further down count only until the run has caught up.
	waiting, err := r.preparer.awaitsPartition(s)
	if waiting || r.caughtUp {
		return waiting, err
	}
	// A job that is short of its aim is worth waiting for, unless a transaction that stays open hides the records.
	unfinished := func(j *copier.Job) bool {
		if j.ShortOfAim() && !j.WaitsForTransaction(s.BeganAt) {
			return true
		}
		// A job that may have missed a tombstone needs a comparison of keys. Only a run that is about to end has to
		// wait for that.
		return !r.Following && j.KeyComparisonDue(false)
	}
	awaitsFact := r.assess(s, nil).AwaitsRetry()
	return awaitsFact || slices.ContainsFunc(r.jobs, unfinished), nil
}

// shortPhase is how long whileCopying waits before it starts the workers, and how long they then copy at a time.
const shortPhase = 250 * time.Millisecond

// whileCopying calls work, which sends requests about groups. With many groups that is slow, and the mirrors would fall
// behind. So if work takes longer than shortPhase, the workers copy records until it returns. work must therefore not use
// the jobs, or the parts of the state that the workers change. The run installs whileCopying as Observer.RunSlowRequests.
func (r *Run) whileCopying(ctx context.Context, s *observe.Snapshot, work func(context.Context) error) error {
	group, ctx := errgroup.WithContext(ctx)
	working, done := context.WithCancel(ctx)
	group.Go(func() error {
		defer done()
		return work(ctx)
	})
	group.Go(func() (err error) {
		_ = backoff.Sleep(working, shortPhase) // its error says that the work is done
		for err == nil && working.Err() == nil {
			began := time.Now()
			err = r.pool.Copy(ctx, s, r.jobs, shortPhase)
			r.copiedDuringReview += time.Since(began)
		}
		return err
	})
	err := group.Wait()
	reportJobs(r.Options, s, r.jobs)
	return err
}
