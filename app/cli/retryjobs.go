package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/reset"
)

// This file implements "groups retry" and "groups drop".

func groupsRetry(o *options) *cobra.Command {
	return withJobAction(o, failedjobs.Retry, &cobra.Command{
		Use:   "retry GROUP",
		Short: "Run a share group's failed jobs again",
		Long: "Run a share group's failed jobs again, each with all its deliveries. The workers keep\n" +
			"running, and no other group gets the jobs. At most 1,000 wait in a partition at a time,\n" +
			"so the command lasts until the workers have taken the rest. If it is interrupted, run it\n" +
			"again. Expired jobs stay listed, and make the command fail.",
		Example: "  kafka-gateway groups retry workers --all\n" +
			"  kafka-gateway groups retry workers --job jobs:0:17 --execute",
		SuggestFor: []string{"replay", "redrive", "requeue"},
	})
}

func groupsDrop(o *options) *cobra.Command {
	return withJobAction(o, failedjobs.Drop, &cobra.Command{
		Use:   "drop GROUP",
		Short: "Give up a share group's failed jobs",
		Long:  "Give up a share group's failed jobs, so that they are no longer delivered or listed. Their\nrecords stay in the topic.",
		Example: "  kafka-gateway groups drop workers --all\n" +
			"  kafka-gateway groups drop workers --job jobs:0:17 --execute",
		SuggestFor: []string{"discard", "purge"},
	})
}

// jobChange is a retry or a drop, as the flags describe it.
type jobChange struct {
	action  failedjobs.Action
	ids     []failedjobs.ID
	all     bool
	execute bool
}

// withJobAction adds to a command what retry and drop have in common.
func withJobAction(o *options, action failedjobs.Action, c *cobra.Command) *cobra.Command {
	change := &jobChange{action: action}
	var jobArgs []string
	c.Long += "\n\nGive --job or --all. Without --execute, the command only counts the jobs.\n--timeout applies to each request."
	c.Args = requireOneName("group")
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := change.choose(jobArgs); err != nil {
			return escaped(UsageError{err})
		}
		activity := "counting failed jobs"
		if change.execute {
			activity = "jobs " + participles[action]
		}
		return o.runOnQueue(activity, change.run)(c, args)
	}
	f := c.Flags()
	f.StringArrayVar(&jobArgs, "job", nil, fmt.Sprintf("job to %s, as TOPIC:PARTITION:OFFSET; may be repeated", action))
	f.BoolVar(&change.all, "all", false, fmt.Sprintf("%s all jobs that groups failed lists", action))
	f.BoolVar(&change.execute, "execute", false, fmt.Sprintf("%s the jobs instead of only counting them", action))
	return c
}

func (c *jobChange) choose(jobArgs []string) error {
	if c.all == (len(jobArgs) > 0) {
		return fmt.Errorf("groups %s needs either --job TOPIC:PARTITION:OFFSET or --all", c.action)
	}
	for _, text := range jobArgs {
		id, err := failedjobs.ParseID(text)
		if err != nil {
			return fmt.Errorf("--job: %w", err)
		}
		if !slices.Contains(c.ids, id) {
			c.ids = append(c.ids, id)
		}
	}
	return nil
}

func (c *jobChange) run(ctx context.Context, q *queue) (result, error) {
	handle := c.preview
	if c.execute {
		handle = c.apply
	}
	report := jobReport{Group: q.group, Action: c.action, Done: c.execute}
	var err error
	if c.all {
		report.Tally, err = handle(ctx, q, q.all())
		err = errors.Join(err, expiredError(report.Expired))
	} else {
		report.Tally, err = c.handleEach(ctx, q, handle)
	}
	switch {
	case report.Total() == 0 && err != nil:
		return nil, err
	case report.Total() == 0:
		return resultWithNote{report, "the group has no failed jobs"}, nil
	case !c.execute:
		return resultWithNote{report, "nothing was changed; add --execute"}, err
	}
	return report, err
}

// expiredError returns the failure of a retry that has met expired jobs, or nil.
func expiredError(jobs int64) error {
	if jobs == 0 {
		return nil
	}
	return fmt.Errorf("%s cannot be retried, and %s listed; send any copies from the dead-letter topic again, and then use groups drop",
		english.Plural(int(jobs), "expired job", ""), english.PluralWord(int(jobs), "stays", "stay"))
}

// jobHandler previews or applies a change, and returns the jobs that it has handled, even with an error.
type jobHandler func(context.Context, *queue, failedjobs.Selection) (failedjobs.Tally, error)

// handleEach handles the jobs that --job names. One that fails does not stop the others.
func (c *jobChange) handleEach(ctx context.Context, q *queue, handle jobHandler) (sum failedjobs.Tally, failures error) {
	for _, id := range c.ids {
		one, err := handle(ctx, q, failedjobs.One(id))
		switch {
		case errors.Is(err, kerr.UnknownTopicOrPartition):
			err = fmt.Errorf("there is no topic %s", id.Topic)
		case err != nil:
		case one.Total() == 0:
			err = errors.New("the group has no such failed job; groups failed lists them")
		case one.Expired > 0:
			err = errors.New("the job has expired, because its record is gone; it can only be dropped")
		}
		one.Expired = 0 // the error has named it
		sum = sum.Plus(one)
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s: %w", id, simplifyError(err)))
		}
	}
	return sum, failures
}

// expected returns how many jobs the change concerns, or -1 if a count of progress would not refer to that number.
func (c *jobChange) expected(q *queue) int64 {
	if c.all {
		return q.total()
	}
	return -1
}

func (c *jobChange) preview(ctx context.Context, q *queue, jobs failedjobs.Selection) (found failedjobs.Tally, _ error) {
	for job, err := range failedjobs.List(ctx, q.jobs, q.group, jobs) {
		if err != nil {
			return failedjobs.Tally{}, err
		}
		found.Count(c.action, job)
		if found.Total()%failedjobs.PageSize == 0 {
			q.progress.show(found.Total(), c.expected(q), "")
		}
	}
	return found, nil
}

// apply waits for slow workers without a limit. It gives up if the group still has none after the timeout, which leaves
// an autoscaler time to start one.
func (c *jobChange) apply(ctx context.Context, q *queue, jobs failedjobs.Selection) (failedjobs.Tally, error) {
	var stalled error
	checkAt := time.Now().Add(q.timeout)
	done, err := q.jobs.Apply(ctx, q.group, c.action, jobs, func(p failedjobs.Progress) bool {
		if !p.Waiting {
			q.progress.show(p.Total(), c.expected(q), "")
			checkAt = time.Now().Add(q.timeout)
			return true
		}
		q.progress.show(p.Total(), c.expected(q), ", waiting for the workers")
		if time.Now().After(checkAt) {
			stalled = q.requireWorkers(ctx)
			checkAt = time.Now().Add(q.timeout)
		}
		return stalled == nil
	})
	return done, cmp.Or(err, stalled)
}

func (q *queue) requireWorkers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, q.timeout)
	defer cancel()
	g, err := findShareGroup(ctx, q.admin, q.group)
	if err != nil || g != nil && len(g.Members) > 0 {
		return err
	}
	return errors.New("some jobs are left, because at most 1,000 retried ones may wait in a partition, and the group has no workers; start them, and run the command again")
}

var participles = map[failedjobs.Action]string{failedjobs.Retry: "retried", failedjobs.Drop: "dropped"}

// jobReport is the output of "groups retry" and "groups drop".
type jobReport struct {
	Group  string            `json:"group"`
	Action failedjobs.Action `json:"action"`
	failedjobs.Tally
	Done bool `json:"done"` // false in a preview
}

func (r jobReport) table(t *table) {
	state := participles[r.Action]
	if !r.Done {
		state = "would be " + state
	}
	t.row("JOBS", "COUNT", "STATE")
	t.row("kept", r.Kept, state)
	t.row("dead letters", r.Letters, state)
	if r.Expired > 0 {
		t.row("expired", r.Expired, "left open")
	}
}

// withResetEffect adds to the preview of a share group's reset what it would do to the jobs. Only a gateway can tell.
func withResetEffect(ctx context.Context, admin adminClient, group string, plan resetRows) result {
	starts := reset.Offsets{}
	for _, row := range plan {
		starts.Set(row.Topic, row.Partition, row.After)
	}
	client := failedjobs.Client{Requestor: admin.kgoClient}
	// Kafka fails the query with UNKNOWN_SERVER_ERROR, so first find out whether the server knows of failed jobs.
	if _, err := client.Counts(ctx, group); errors.Is(err, failedjobs.ErrUnsupported) {
		return plan
	}
	effect, err := failedjobs.PreviewReset(ctx, client, group, starts)
	if err != nil {
		return withWarning(plan, "the effect on finished and kept jobs is unknown: "+simplifyError(err).Error())
	}
	return resultWithNote{plan, fmt.Sprintf("finished jobs that would run again: %d; kept jobs that would be skipped, without a dead letter: %d; dead letters stay open", effect.Repeated, effect.SkippedKept)}
}
