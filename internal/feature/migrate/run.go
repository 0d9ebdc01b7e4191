package migrate

import (
	"cmp"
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
)

// RunOptions apply to Run and Finish.
type RunOptions struct {
	// Follow keeps Run going until its context ends.
	Follow bool
	// Rate limits the bytes per second, before compression. Zero is no limit.
	Rate int64
	// Interval is the time between checks for new topics, partitions and committed offsets (default 2s).
	Interval time.Duration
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
	// Unfinished counts the topics that have no retention or compaction yet.
	Unfinished int       `json:"unfinished"`
	Findings   []Finding `json:"findings"`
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
	workers  []*worker
	last     *survey
	summary  Summary
}

// Run copies until it has reached what the source held at its start. With Follow, it goes on until
// ctx ends or Finish takes over, which is no error. It takes over from any other run. The summary is nil if the
// run could not start.
func (m *Migration) Run(ctx context.Context, o RunOptions) (*Summary, error) {
	return (&run{Migration: m, RunOptions: o}).do(ctx)
}

// Finish copies what is left, and gives each topic that is then complete the source's configs.
func (m *Migration) Finish(ctx context.Context, o RunOptions) (*Summary, error) {
	o.Follow = false
	return (&run{Migration: m, RunOptions: o, finishing: true}).do(ctx)
}

func (r *run) do(ctx context.Context) (*Summary, error) {
	began := time.Now()
	if err := r.start(ctx); err != nil {
		return nil, err
	}
	err := r.copy(ctx)
	if err == nil && r.finishing {
		err = r.finish(ctx)
	}
	if r.Follow && ctx.Err() != nil {
		err = nil
	}
	// A service manager would restart a run that fails, and that run would stop finish.
	if r.Follow && errors.Is(err, state.ErrSuperseded) && r.state().Claim.Finishing {
		r.findings.add(Warning, "run", "it ends, because finish was started on %s", r.state().Claim.Host)
		err = nil
	}
	r.summarize(time.Since(began))
	if err == nil && slices.ContainsFunc(r.summary.Findings, func(f Finding) bool { return f.Severity == Error }) {
		err = ErrIncomplete
	}
	return &r.summary, err
}

func (r *run) start(ctx context.Context) error {
	if r.Progress == nil {
		r.Progress = &Progress{}
	}
	if r.Interval <= 0 {
		r.Interval = 2 * time.Second
	}
	r.findings.added, r.summary.Finished = r.Found, []string{}
	source, target, err := r.open(ctx)
	if err != nil {
		return err
	}
	claim := state.Claim{Source: source.ID, Selection: r.options.Selection, Finishing: r.finishing}
	claim.Host, _ = os.Hostname()
	if r.scope = r.givenScope(); r.finishing {
		if err := r.requireStarted(); err != nil {
			return err
		}
		if err := r.requireTopics(source); err != nil {
			return err
		}
		r.scope, claim.Selection = r.runsScope(), r.state().Claim.Selection
	}
	profile, err := r.profile(ctx, target)
	if err != nil {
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
		cleanups: map[string]cleanup{}, jobs: map[*state.Partition]*job{},
	}
	r.groups = &groupSync{groups: r.newGroups(&r.findings)}
	return r.addWorkers(profile)
}

func (r *run) addWorkers(profile *profile) (err error) {
	batcher := newBatcher(profile.requestLimit, r.Rate)
	var limiter *rate.Limiter
	if r.Rate > 0 {
		limiter = rate.NewLimiter(rate.Limit(r.Rate), batcher.roundBytes)
	}
	for range workers {
		w := &worker{log: r.log, batcher: batcher, limiter: limiter, progress: r.Progress, follow: r.Follow}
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

// copyAccess comes after the records, because quotas would slow the copy down. The ACLs come last,
// because they can take permissions from the run.
func (r *run) copyAccess(ctx context.Context) (err error) {
	if r.summary.Quotas, err = r.copyQuotas(ctx, r.target.Admin.AlterClientQuotas, &r.findings); err != nil {
		return err
	}
	added, err := r.copyACLs(ctx, r.scope, &r.findings)
	r.summary.ACLs += added
	return err
}

func (r *run) copy(ctx context.Context) (err error) {
	if r.Follow { // some consumers may switch long before all topics have caught up
		if r.summary.ACLs, err = r.copyACLs(ctx, r.scope, &r.findings); err != nil {
			return err
		}
	}
	var missing cluster.Outage
	for accessCopied := false; ; {
		began := time.Now()
		s, jobs, err := r.preparer.prepare(ctx, r.scope)
		if err != nil {
			return err
		}
		r.last = s
		r.reportJobs(s, jobs)
		if err := r.groups.sync(ctx, s); err != nil {
			return err
		}
		if r.preparer.waiting(s) {
			if err := cmp.Or(r.target.Tolerate(&missing, cluster.ErrNoTopic), cluster.Sleep(ctx, idlePause)); err != nil {
				return err
			}
		} else if missing = (cluster.Outage{}); !slices.ContainsFunc(jobs, func(j *job) bool { return j.stopped == nil && j.state.Next < j.goal }) {
			if !accessCopied {
				if err := r.copyAccess(ctx); err != nil {
					return err
				}
			}
			if accessCopied = true; !r.Follow {
				return nil
			}
		}
		// Spend most of the time on records, however many topics and groups there are.
		if err := r.copyRecords(ctx, jobs, time.Now().Add(max(r.Interval, min(5*time.Since(began), 15*r.Interval)))); err != nil {
			return err
		}
	}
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
		group.Go(func() error { return cluster.Sleep(ctx, time.Until(deadline)) })
	}
	return group.Wait()
}

// reportJobs reports stopped partitions and deleted records, and corrects the estimate of what remains.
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

// finish applies the source's configs to the topics that are complete.
func (r *run) finish(ctx context.Context) error {
	s := r.last
	return r.preparer.each(ctx, s, func(t *topic) error {
		if t.state != nil && t.state.Applied { // its configs may have been changed on purpose since
			return nil
		}
		for _, name := range t.source.Partitions() {
			if j := r.preparer.jobs[t.partition(name)]; j != nil && j.stopped != nil && (!errors.Is(j.stopped, errForeign) || !s.complete(t)) {
				return errors.New("not finished: a partition is stopped")
			}
		}
		switch {
		case s.inTransaction(t):
			return errors.New("not finished: a transaction is open on the source")
		case !s.complete(t):
			return errors.New("not finished: the source is still receiving records; stop its producers first")
		}
		c, err := r.configsOf(ctx, r.preparer.profile, t.name, &r.findings)
		if err == nil {
			err = r.checkRetention(ctx, s, t, c.effective.cleanup(), &r.findings)
		}
		if err != nil {
			return fmt.Errorf("not finished: %w", err)
		}
		// The entry comes first, so that no run copies to a topic with the source's configs.
		if err := r.log.Append(ctx, &state.Finish{Topic: t.name, Finished: true}); err != nil {
			return err
		}
		if err := r.alterTopic(ctx, t.name, c.changes(c.final)); err != nil {
			return fmt.Errorf("the source's configs cannot be set: %w", err)
		}
		r.summary.Finished = append(r.summary.Finished, t.name)
		return r.log.Append(ctx, &state.Finish{Topic: t.name, Finished: true, Applied: true})
	})
}

func (r *run) summarize(elapsed time.Duration) {
	s := &r.summary
	s.Records, s.Bytes, s.Seconds, s.Groups = r.Progress.Records.Load(), r.Progress.Bytes.Load(), elapsed.Seconds(), r.groups.inSync
	for _, g := range r.groups.waiting {
		r.findings.add(Warning, g.subject(), "%s", g.waitingFor())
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

func deletion(name cluster.Partition, p *state.Partition) Finding {
	return Finding{Warning, name.String(), fmt.Sprintf("the source deleted %d offsets before they were copied", p.Deleted)}
}
