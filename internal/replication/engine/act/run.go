package act

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/audit"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/commits"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/keys"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/tailguard"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/monitor"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/provision"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// Run copies from the source to the target. Create it with New, and then call Start and CatchUp.
type Run struct {
	Options
	Observer *observe.Observer  // takes the snapshots
	Target   provision.Target   // changes the target's topics and access
	Profile  *provision.Profile // the target's limits and default configs
	Findings assess.Findings    // about the run's own actions
	// QuietRule says how long a topic must have received no records before it is finished. Only finish sets it.
	QuietRule *assess.QuietRule
	// Snapshot and Verdict are those of the last review.
	Snapshot *observe.Snapshot
	Verdict  *assess.Verdict

	pair            *pair.Pair // the clients of both sides, and the state
	beganAt         time.Time
	generationAtNew int64 // the number of claims that the state had when New was called

	// Start sets the kind, and builds these parts.
	kind        kind
	env         *environment     // the options and dependencies that the parts share
	preparer    *preparer        // creates topics on the target, and a job for each partition
	workers     *copier.Pool     // copy records
	keyComparer *keys.Comparer   // looks for tombstones that compaction has removed before they were copied
	auditor     *audit.Auditor   // compares the records of mirrors with the source's
	tailGuard   *tailguard.Guard // holds back changes that may come from a restored backup
	commits     *commits.Copier  // copies the groups' offsets
	mirrors     mirrorKeeper     // keeps the leader epochs and log start offsets of mirrors up to date
	access      *accessCopier    // adds ACLs and quotas
	settings    *settingsSync    // keeps configs and access equal to the source's
	recorder    recorder         // stores the results of each review

	jobs               []*copier.Job // of the last review
	caughtUp           bool          // the run has copied all it can of what the source held when CatchUp began
	settingsAsOf       time.Time     // when the settings that were last compared had been read
	copyTimeThisReview time.Duration // how long the workers have copied while the review waited for slow requests
}

// New returns a run that has not started.
func New(sides *pair.Pair, options Options) *Run {
	if options.Progress == nil {
		options.Progress = &monitor.Progress{}
	}
	if options.Interval <= 0 {
		options.Interval = 2 * time.Second
	}
	options.RemovesCommits = options.RemovesCommits || sides.Options.InGateway()
	return &Run{
		Options: options, Findings: assess.Findings{OnNew: options.OnFinding},
		Observer: observe.New(sides, briefRetryLimit), Target: provision.Target{Pair: sides},
		pair: sides, beganAt: time.Now(), generationAtNew: sides.State().Generation(),
	}
}

func (r *Run) provisioner() provision.Target { return r.Target }

// CatchUp alternates reviews and copying until each job has reached its aim, or cannot get further. A following run
// goes on until ctx ends.
//
// A job's aim is the source offset at which it has caught up. An existing job aims at the source's log end offset in the
// last review before this call. A new job takes its aim from the review that creates it.
func (r *Run) CatchUp(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer r.keyComparer.Wait()
	defer r.auditor.Wait()
	defer cancel()
	for _, job := range r.jobs {
		job.Handle(partition.Aimed{End: r.Snapshot.Partition(job.Name()).SourceBounds.Value.End})
	}
	r.caughtUp = false
	var previousPause time.Duration
	for {
		reviewBeganAt := time.Now()
		if err := r.Review(ctx, nil); err != nil {
			return err
		}
		if r.caughtUp && r.kind.is(ending) {
			return nil
		}
		if r.kind.is(mirroring) { // nobody restarts such a run after an error, so it retries its stopped jobs itself
			for _, job := range r.jobs {
				job.Handle(partition.Resumed{})
			}
		}
		// The longer a review pauses the workers, the longer they copy afterwards. A single long pause may only mean that a
		// side was unreachable, so the shorter of the last two is used.
		pause := time.Since(reviewBeganAt) - r.copyTimeThisReview
		usualPause := min(pause, previousPause)
		previousPause = pause
		if err := r.workers.Copy(ctx, r.Snapshot, r.jobs, r.copyTimeAfter(usualPause)); err != nil {
			return err
		}
	}
}

// copyTimeAfter returns how long the workers copy after a pause: five times as long, but between 1 and 15 intervals. So
// a run spends most of its time on records, however many topics and groups it has to review.
func (r *Run) copyTimeAfter(pause time.Duration) time.Duration {
	return max(r.Interval, min(5*pause, 15*r.Interval))
}

// copyDuring is how a mirroring run's review sends its requests about groups, which it passes as work. With many groups those
// are slow, and the run would fall behind. So if work takes over 250 ms, the workers copy records until it returns.
// work must therefore not use the jobs, or the parts of the state that the workers change.
func (r *Run) copyDuring(ctx context.Context, snapshot *observe.Snapshot, work func(context.Context) error) error {
	const period = 250 * time.Millisecond
	tasks, ctx := errgroup.WithContext(ctx)
	whileWorking, workEnded := context.WithCancel(ctx)
	tasks.Go(func() error {
		defer workEnded()
		return work(ctx)
	})
	tasks.Go(func() (err error) {
		_ = backoff.Sleep(whileWorking, period) // it fails only if the work has ended, which the loop notices
		for err == nil && whileWorking.Err() == nil {
			beganAt := time.Now()
			err = r.workers.Copy(ctx, snapshot, r.jobs, period)
			r.copyTimeThisReview += time.Since(beganAt)
		}
		return err
	})
	err := tasks.Wait()
	r.addJobStatusTo(snapshot)
	return err
}
