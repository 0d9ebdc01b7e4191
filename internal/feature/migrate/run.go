package migrate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// RunOptions apply to Run and Finish.
type RunOptions struct {
	// Follow keeps Run going until its context ends.
	Follow bool
	// Wait makes Finish wait until the source's clients have stopped. It needs the same offsets.
	Wait bool
	// Rate limits the bytes per second; with translated offsets, before compression. Zero is no limit.
	Rate int64
	// Interval is the time between checks for new topics, partitions and committed offsets (default 2s).
	Interval time.Duration
	// Observe is how long Finish watches the source for producers that still write.
	Observe time.Duration
	// Progress, unless nil, is kept up to date.
	Progress *Progress
	// Found, unless nil, gets each finding when it is made.
	Found func(Finding)
}

// Progress may be read while a run changes it.
type Progress struct {
	// Records and Bytes count what this run has copied.
	Records, Bytes atomic.Int64
	// Remaining estimates the source offsets that are left. It can be negative.
	Remaining atomic.Int64
	// Lag is nil until the run has compared both sides.
	Lag atomic.Pointer[Lag]
}

// Summary is what a run has done.
type Summary struct {
	Topics     int     `json:"topics"`
	Partitions int     `json:"partitions"`
	Records    int64   `json:"records"`
	Bytes      int64   `json:"bytes"`
	Seconds    float64 `json:"seconds"`
	// Groups counts the groups whose offsets on the target are the source's.
	Groups int `json:"groups"`
	// ACLs and Quotas count those that the run has added or changed.
	ACLs   int `json:"acls"`
	Quotas int `json:"quotas"`
	// Deleted counts the offsets that the source deleted before any run copied them.
	Deleted  int64    `json:"deleted_before_copy"`
	Finished []string `json:"finished"`
	// Unfinished counts the topics that are mirrors, or have no retention or compaction yet.
	Unfinished int       `json:"unfinished"`
	Findings   []Finding `json:"findings"`
	// Offsets is the migration's mode.
	Offsets Offsets `json:"offsets"`
}

// ErrIncomplete says that a run has done what it could, and that its findings include errors.
var ErrIncomplete = errors.New("not everything was copied")

// workers is the number of partitions that can be fetched and produced at the same moment.
const workers = 4

// run alternates between copying records with all workers, and everything else with none. So the
// state is shared only in the way that state.Log allows.
type run struct {
	*Migration
	RunOptions
	scope     scope
	finishing bool

	findings findings
	preparer *preparer
	groups   *groupSync
	readers  *groups // those of the target
	workers  []*worker
	summary  Summary

	// The outcome of the last refresh.
	last    *survey
	jobs    []*job
	missing cluster.Outage // of topics that the target does not show yet
	// caughtUp says that the run has at some time copied all that it can of what the source held at its start.
	caughtUp                 bool
	aclsCopied, quotasCopied bool
	settingsAt               time.Time // when configs, ACLs and quotas were last compared
	recent                   map[*state.Topic]*recency
	waiting                  map[string]error // what Finish waits for, by topic
}

// Run copies until it has reached what the source held at its start. With Follow, it goes on until
// ctx ends or Finish takes over, which is no error. It takes over from any other run. The summary is nil if the
// run could not start.
func (m *Migration) Run(ctx context.Context, o RunOptions) (*Summary, error) {
	return (&run{Migration: m, RunOptions: o}).do(ctx)
}

// Finish copies what is left, and gives each topic that is then complete the source's configs, or promotes it.
func (m *Migration) Finish(ctx context.Context, o RunOptions) (*Summary, error) {
	o.Follow = false
	return (&run{Migration: m, RunOptions: o, finishing: true}).do(ctx)
}

func (r *run) do(ctx context.Context) (*Summary, error) {
	began := time.Now()
	r.findings.added, r.summary.Finished = r.Found, []string{}
	if r.Follow {
		if ended, err := r.awaitSource(ctx); err != nil {
			return nil, err
		} else if ended {
			r.reportEnd()
			r.summary.Offsets, r.summary.Findings = r.offsets(), r.findings.sorted()
			return &r.summary, nil
		}
	}
	if err := r.start(ctx); err != nil {
		return nil, err
	}
	var err error
	if r.Follow && r.same() {
		err = r.untilSuperseded(ctx, r.copy)
	} else {
		err = r.copy(ctx)
	}
	if err == nil && r.finishing {
		err = r.finish(ctx)
	}
	if r.Follow && ctx.Err() != nil {
		err = nil
	}
	// A service manager would restart a run that fails, and that run would stop finish.
	ended := r.Follow && errors.Is(err, state.ErrSuperseded) && r.state().Claim.Finishing
	if ended {
		r.reportEnd()
		err = nil
	}
	r.summarize(time.Since(began))
	if err == nil && HasErrors(r.summary.Findings) && !(ended && r.same()) {
		err = ErrIncomplete
	}
	return &r.summary, err
}

func (r *run) reportEnd() {
	r.findings.add(Warning, "run", "it ends, because finish or promote was started on %s", r.state().Claim.Host)
}

func (r *run) start(ctx context.Context) error {
	if r.Progress == nil {
		r.Progress = &Progress{}
	}
	if r.Interval <= 0 {
		r.Interval = 2 * time.Second
	}
	source, target, err := r.open(ctx)
	if err != nil {
		return err
	}
	claim := state.Claim{Source: source.ID, Selection: r.options.Selection, Finishing: r.finishing, Same: r.same()}
	claim.Host, _ = os.Hostname()
	if r.scope = r.givenScope(); r.finishing {
		if err := r.requireStarted(); err != nil {
			return err
		}
		if err := r.requireTopics(source); err != nil {
			return err
		}
		if r.Wait && !r.same() {
			return errors.New("--wait needs a migration with --offsets same, because only a mirror makes its producers wait")
		}
		r.scope, claim.Selection = r.runsScope(), r.state().Claim.Selection
	}
	profile, err := r.profile(ctx, target)
	if err != nil {
		return err
	}
	if err := r.checkOffsets(ctx, profile, &r.findings); err != nil {
		return err
	}
	if err := r.createState(ctx); err != nil {
		return err
	}
	if err := r.log.Claim(ctx, claim); err != nil {
		return err
	}
	producer, err := r.target.NewProducer(ctx)
	if err != nil {
		return err
	}
	r.preparer = &preparer{
		Migration: r.Migration, profile: profile, findings: &r.findings, producer: producer,
		configured: map[string]bool{}, created: map[string]bool{}, failed: map[string]bool{},
		cleanups: map[string]cleanup{}, copied: map[string]configs{}, jobs: map[*state.Partition]*job{},
	}
	r.groups, r.readers = &groupSync{groups: r.newGroups(&r.findings)}, r.newGroups(&r.findings)
	return r.addWorkers(ctx, profile)
}

func (r *run) addWorkers(ctx context.Context, profile *profile) error {
	batchBytes, err := r.batchLimit(ctx, &r.findings)
	if err != nil {
		return err
	}
	batcher := newBatcher(batchBytes, profile.requestLimit, r.Rate)
	var limiter *rate.Limiter
	if r.Rate > 0 {
		limiter = rate.NewLimiter(rate.Limit(r.Rate), batcher.roundBytes)
	}
	for range workers {
		w := &worker{log: r.log, batcher: batcher, limiter: limiter, progress: r.Progress, follow: r.Follow, same: r.same()}
		if w.source, err = r.clone(r.source); err != nil {
			return err
		}
		if w.target, err = r.clone(r.target); err != nil {
			return err
		}
		r.workers = append(r.workers, w)
	}
	return nil
}

// copyAccess copies the quotas and then the ACLs, which can take permissions from the run. It repeats what has failed.
func (r *run) copyAccess(ctx context.Context, caughtUp bool) error {
	if r.same() && !r.finishing && len(r.state().Topics) > 0 && !r.unfinished(r.last.target) {
		return nil // the target is on its own, and a source that has come back is out of date
	}
	if caughtUp && !r.finishing && !r.quotasCopied {
		if err := r.addQuotas(ctx); err != nil {
			return err
		}
	}
	// With Follow, some consumers may switch long before all topics have caught up.
	if r.aclsCopied && r.caughtUp == caughtUp || !caughtUp && !r.Follow {
		return nil
	}
	added, err := r.copyACLs(ctx, r.scope, &r.findings)
	r.summary.ACLs, r.aclsCopied = r.summary.ACLs+added, !r.findings.failed(aclSubject)
	return err
}

func (r *run) addQuotas(ctx context.Context) error {
	added, err := r.copyQuotas(ctx, r.last.source, &r.findings)
	r.summary.Quotas, r.quotasCopied = r.summary.Quotas+added, !r.findings.failed(quotaSubject)
	return err
}

func (r *run) copy(ctx context.Context) error {
	for {
		began := time.Now()
		if err := r.findings.recheck(func() error { return r.refresh(ctx) }); err != nil {
			return err
		}
		if err := r.publishLag(ctx, r.last); err != nil {
			return err
		}
		if err := r.storeProblems(ctx, r.jobs); err != nil || r.caughtUp && !r.Follow {
			return err
		}
		for _, j := range r.jobs {
			if r.Follow && r.same() && j.state.Stopped == "" { // nobody restarts a replica when the cause has gone
				j.stopped = nil
			}
		}
		// Spend most of the time on records, however many topics and groups there are.
		if err := r.copyRecords(ctx, r.jobs, time.Now().Add(max(r.Interval, min(5*time.Since(began), 15*r.Interval)))); err != nil {
			return err
		}
	}
}

// refresh does everything but copy records, and finds each error that still exists.
func (r *run) refresh(ctx context.Context) error {
	settingsDue := r.settingsDue()
	if settingsDue && r.last != nil {
		r.aclsCopied, r.quotasCopied = false, false
		if err := r.preparer.noticeConfigs(ctx, r.last); err != nil {
			return err
		}
	}
	s, jobs, err := r.preparer.prepare(ctx, r.scope)
	if err != nil {
		return err
	}
	r.last, r.jobs = s, jobs
	r.reportJobs(s, jobs)
	r.raiseEpochs(ctx, s) // before the commits that tell a group to switch
	if err := r.groups.sync(ctx, s); err != nil {
		return err
	}
	if s.same {
		if err := r.maintainMirrors(ctx, s); err != nil {
			return err
		}
	}
	waiting := r.preparer.waiting(s)
	if !waiting {
		r.missing = cluster.Outage{}
	} else if err := r.target.Tolerate(&r.missing, cluster.ErrNoTopic); err != nil {
		return err
	}
	copying := slices.ContainsFunc(jobs, func(j *job) bool { return j.stopped == nil && j.state.Next < j.goal })
	waiting = waiting || !copying && slices.ContainsFunc(jobs, func(j *job) bool { return j.stopped == nil && j.state.Next < j.end && !j.heldUp(s) })
	caughtUp := r.caughtUp || !copying && !waiting
	if err = r.copyAccess(ctx, caughtUp); err == nil && s.same && (settingsDue || caughtUp != r.caughtUp) {
		r.settingsAt, err = time.Now(), r.storeSource(ctx, s)
	}
	if r.caughtUp = caughtUp; err != nil || !waiting {
		return err
	}
	return backoff.Sleep(ctx, idlePause)
}

func (r *run) copyRecords(ctx context.Context, jobs []*job, deadline time.Time) error {
	// Partitions with a backlog are dealt out first, so that the workers get equal shares of them.
	var shares [workers][]*job
	dealt := 0
	for _, behind := range []bool{true, false} {
		for _, j := range jobs {
			if j.stopped == nil && behind == (j.state.Next < r.last.from[j.source.Partition].Stable) {
				shares[dealt%workers] = append(shares[dealt%workers], j)
				dealt++
			}
		}
	}
	group, ctx := errgroup.WithContext(ctx)
	for i, w := range r.workers {
		slices.SortFunc(shares[i], func(a, b *job) int { return a.source.Compare(b.source.Partition) })
		group.Go(func() error { return w.copy(ctx, shares[i], deadline) })
	}
	if r.Follow { // even without jobs
		group.Go(func() error { return backoff.Sleep(ctx, time.Until(deadline)) })
	}
	return group.Wait()
}

// reportJobs reports stopped partitions, open transactions and deleted records, and corrects the estimate of what remains.
func (r *run) reportJobs(s *survey, jobs []*job) {
	var remaining int64
	for _, j := range jobs {
		name, end := j.source.Partition, j.goal
		if r.Follow {
			end = s.from[name].Stable
		}
		if j.state.Deleted > j.reported && r.Found != nil {
			r.Found(deletion(name, j.state))
		}
		if j.state.Stale {
			r.findings.add(Warning, name.String(), staleKeys)
		}
		switch j.reported = j.state.Deleted; {
		case j.stopped == nil && j.heldUp(s) && (r.Follow || j.state.Next < j.end):
			severity := Error
			if r.Follow { // it copies the rest later
				severity = Warning
			}
			r.findings.update(evident, Finding{severity, name.String(), openTransaction(s.from[name])})
		case j.stopped == nil:
			remaining += max(0, end-j.state.Next)
		case r.finishing && errors.Is(j.stopped, errForeign) && j.state.Next >= s.from[name].End:
			r.findings.add(Warning, name.String(), "%v, after the last copied record", j.stopped)
		default:
			r.findings.add(Error, name.String(), "stopped: %v", j.stopped)
		}
	}
	r.Progress.Remaining.Store(remaining)
}

func (r *run) summarize(elapsed time.Duration) {
	s := &r.summary
	s.Offsets = r.offsets()
	s.Records, s.Bytes, s.Seconds, s.Groups = r.Progress.Records.Load(), r.Progress.Bytes.Load(), elapsed.Seconds(), r.groups.inSync
	for _, g := range r.groups.last {
		switch why := g.waitingFor(); {
		case g.active() || why == "":
		case r.finishing: // no run will follow
			r.findings.add(Error, g.subject(), "%s", why)
		default:
			r.findings.add(Warning, g.subject(), "%s", why)
		}
	}
	if r.findings.added = nil; r.last != nil { // reportJobs has passed the deletions on
		for _, t := range r.last.topics {
			if t.state == nil || t.obstacle != "" {
				continue
			}
			s.Topics, s.Partitions = s.Topics+1, s.Partitions+len(t.state.Partitions)
			if s.Deleted += reportDeleted(t, &r.findings); !t.state.Applied {
				s.Unfinished++
			}
		}
	}
	s.Findings = r.findings.sorted()
}

// reportDeleted reports and counts the offsets of a topic that the source deleted before they were copied.
func reportDeleted(t *topic, f *findings) (deleted int64) {
	for _, name := range t.source.Partitions() {
		if p := t.partition(name); p != nil && p.Deleted > 0 {
			deleted += p.Deleted
			f.put(deletion(name, p))
		}
	}
	return deleted
}

func openTransaction(b cluster.Bounds) string {
	return fmt.Sprintf("a transaction is open on the source, so the %d offsets from %d on cannot be read until it ends", b.End-b.Stable, b.Stable)
}

func deletion(name cluster.Partition, p *state.Partition) Finding {
	return Finding{Warning, name.String(), fmt.Sprintf("the source deleted %d offsets before they were copied", p.Deleted)}
}
