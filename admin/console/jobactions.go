package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/reset"
)

// This file has the forms that retry and drop a share group's failed jobs: the one that the URL names, or all.

const (
	retryPath = "retry-jobs"
	dropPath  = "drop-jobs"
	// jobActionTime is how long an action begins further steps. It leaves the last one time to end.
	jobActionTime = 15 * time.Second
)

// These parameters add to the outcome of an action on jobs.
const (
	outcomeExpired = "expired"
	outcomeLeft    = "left"
)

var (
	errJobsChanged = errors.New("the failed jobs have changed since this form was opened, so nothing was done; check the form again, " +
		"or use the commands groups retry and groups drop while jobs keep failing")
	errNoJobs      = errors.New("there is no such failed job; it may have succeeded, or been retried or dropped")
	errJobExpired  = errors.New("the job has expired, because its record is gone; it can only be dropped")
	errAllExpired  = errors.New("no job was retried, because all have expired; they stay listed until you drop them")
	errNoneRetried = errors.New("no job was handled yet; at most 1,000 retried jobs wait in a partition, so start the workers, and try again")
)

// jobPlan is what a form for failed jobs shows.
type jobPlan struct {
	jobTable  // with only the first page
	One       bool
	Denied    int // how many other topics the user may describe, but not read
	action    failedjobs.Action
	selection failedjobs.Selection
}

// Retry reports whether the form retries its jobs. Otherwise it drops them.
func (p *jobPlan) Retry() bool { return p.action == failedjobs.Retry }

// Total returns the number of the form's jobs.
func (p *jobPlan) Total() int64 { return p.Kept + p.OpenLetters }

// loadJobs returns the loader of the form for an action.
func (ga groupActions) loadJobs(action failedjobs.Action) func(context.Context, *http.Request, *actionPage) error {
	return func(ctx context.Context, r *http.Request, p *actionPage) error {
		if err := ga.loadGroup(ctx, r, p); err != nil {
			return err
		}
		if !p.Group.isShare() {
			return &missing{"Only a share group has failed jobs."}
		}
		p.Jobs = &jobPlan{action: action}
		positions, err := p.Jobs.choose(ctx, r.URL.Query(), p.Reset.positions)
		if err != nil {
			return err
		}
		p.Jobs.Rows, err = ga.groups.listJobs(ctx, p.Name, p.Jobs.selection, 0, pageSize)
		p.Basis.addJobs(p.Jobs, positions)
		p.Problem = p.Jobs.obstacle()
		return err
	}
}

// choose selects the job that a query names, or else all that the user may change. It returns their partitions.
func (p *jobPlan) choose(ctx context.Context, query url.Values, positions []offsetRow) ([]offsetRow, error) {
	if !query.Has("job") {
		allowed := readable(ctx, positions)
		p.Denied = len(topicsOf(positions)) - len(topicsOf(allowed))
		p.selection = failedjobs.All(topicsOf(allowed)...)
		p.Counts = failuresIn(allowed)
		return allowed, nil
	}
	id, err := failedjobs.ParseID(query.Get("job"))
	if err != nil {
		return nil, &missing{"The URL does not name a job as TOPIC:PARTITION:OFFSET."}
	}
	p.One = true
	p.selection = failedjobs.One(id)
	elsewhere := func(row offsetRow) bool { return row.Topic != id.Topic || row.Partition.Index != id.Partition }
	return slices.DeleteFunc(positions, elsewhere), viewer.From(ctx).Require(ctx, kmsg.AlterShareGroupOffsets, read, viewer.Topic(id.Topic))
}

// obstacle returns why the form cannot be sent, or nil.
func (p *jobPlan) obstacle() error {
	switch {
	case p.OpenLetters < 0:
		return errors.New("the dead letters cannot be counted now; try again")
	case len(p.Rows) == 0:
		return errNoJobs
	case p.One && p.Retry() && p.Rows[0].State == failedjobs.Expired:
		return errJobExpired
	}
	return nil
}

// Possible reports whether the page has a form to send.
func (p *jobPlan) Possible() bool { return p.obstacle() == nil }

// addJobs ties the form to the jobs that it lists, to their share partitions, and to the number of all jobs that it
// concerns. A job's deliveries do not count, because they go on while the user reads.
func (b *basis) addJobs(plan *jobPlan, positions []offsetRow) {
	facts := []string{fmt.Sprint(plan.Total())}
	for _, row := range positions {
		facts = append(facts, fmt.Sprint(row.Partition, row.instance))
	}
	for _, row := range plan.Rows {
		facts = append(facts, fmt.Sprint(row.ID, row.Letter, row.State == failedjobs.Expired))
	}
	b.add(errJobsChanged, facts...)
}

// changeJobs stops early if a retry would wait for workers that do not exist, or if it takes too long for a browser.
func (p *actionPage) changeJobs(ctx context.Context, client kmsg.Requestor) error {
	if !p.Jobs.Retry() && !p.Jobs.One {
		if err := p.confirm(); err != nil {
			return err
		}
	}
	until := time.Now().Add(jobActionTime)
	stopped := false
	done, err := failedjobs.Client{Requestor: client}.Apply(ctx, p.Name, p.Jobs.action, p.Jobs.selection, func(step failedjobs.Progress) bool {
		stopped = step.Waiting && p.Group.Members == 0 || time.Now().After(until)
		return !stopped
	})
	switch {
	case err != nil && done.Total() > 0:
		return fmt.Errorf("only %s handled; %w", plural(done.Total(), "job was", "jobs were"), err)
	case err != nil:
		return err
	case p.Jobs.One && done.Expired > 0:
		return errJobExpired
	case done.Kept+done.Letters > 0:
	case stopped:
		return errNoneRetried
	case done.Expired > 0:
		return errAllExpired
	default:
		return errNoJobs
	}
	p.outcome.Set(outcomeDone, fmt.Sprint(done.Kept+done.Letters))
	p.outcome.Set(outcomeExpired, fmt.Sprint(done.Expired))
	if stopped {
		p.outcome.Set(outcomeLeft, fmt.Sprint(p.Jobs.Total()-done.Total()))
	}
	return nil
}

// reportJobs returns the reporter of an action. participle says what the action does to a job.
func reportJobs(action failedjobs.Action, participle string) reporter {
	return func(_ context.Context, outcome url.Values, p *actionPage) {
		p.Done = plural(doneCount(outcome), "job was", "jobs were") + " " + participle + "."
		if expired, _ := strconv.Atoi(outcome.Get(outcomeExpired)); expired > 0 {
			p.Done += " " + plural(expired, "expired job cannot be retried, and stays", "expired jobs cannot be retried, and stay") + " listed."
		}
		if left, _ := strconv.Atoi(outcome.Get(outcomeLeft)); left > 0 {
			p.Done += fmt.Sprintf(" %s left. Repeat this, or run groups %s --all.", plural(left, "job is", "jobs are"), action)
			if action == failedjobs.Retry {
				p.Done += " At most 1,000 retried jobs wait in a partition, so the workers must be running."
			}
		}
		p.Next = backTo("group", p.Name)
	}
}

// resetEffect says what a reset would do to a share group's jobs. It returns nil if that is unknown, which
// must not prevent the reset.
func (ga groupActions) resetEffect(ctx context.Context, p *actionPage) *failedjobs.ResetEffect {
	if !p.Group.isShare() || ga.groups.jobSource() == nil || len(p.Reset.Rows) == 0 {
		return nil
	}
	starts := reset.Offsets{}
	for _, step := range p.Reset.Rows {
		starts.Set(step.Topic, step.Index, step.New)
	}
	effect, err := failedjobs.PreviewReset(ctx, ga.groups.jobSource(), p.Name, starts)
	if err != nil {
		return nil
	}
	return &effect
}
