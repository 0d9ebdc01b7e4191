package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/groups/failedjobs"
)

// This file implements "groups failed", and has what that command shares with "groups retry" and "groups drop". A group
// can have a million failed jobs, so these commands hold one page at a time, and --timeout limits each request.

var errJobsUnsupported = errors.New("this cluster cannot list, retry or drop failed jobs; it is Kafka, or a gateway that needs an upgrade")

// queue is a share group, as a command for its failed jobs sees it.
type queue struct {
	group    string
	admin    adminClient
	jobs     failedjobs.Client
	counts   []failedjobs.PartitionCounts
	timeout  time.Duration
	progress *jobProgress
}

// runOnQueue returns a RunE that connects, finds the share group that the argument names, and calls work. It prints a
// result as runWithAdmin does.
func (o *options) runOnQueue(activity string, work func(context.Context, *queue) (result, error)) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		o.runningCommand = c
		q := &queue{group: args[0], timeout: o.timeout, progress: startJobProgress(c.ErrOrStderr(), activity)}
		output, err := o.connectAndWork(c.Context(), q, work)
		q.progress.line.Stop()
		if errors.Is(err, failedjobs.ErrUnsupported) {
			err = errJobsUnsupported
		}
		return o.finish(c, output, err)
	}
}

func (o *options) connectAndWork(ctx context.Context, q *queue, work func(context.Context, *queue) (result, error)) (_ result, err error) {
	q.admin, err = o.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer q.admin.Close()
	q.jobs = failedjobs.Client{Requestor: timedRequestor{q.admin.kgoClient, o.timeout}}
	if err := q.find(ctx); err != nil {
		return nil, err
	}
	return work(ctx, q)
}

// find reads the group's counts. It fails for a name that is no share group, which would otherwise seem to have no failures.
func (q *queue) find(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, q.timeout)
	defer cancel()
	if !supportsAPI(ctx, q.admin, kmsg.DescribeShareGroupOffsets) {
		return errors.New("this cluster has no share groups")
	}
	q.counts, err = q.jobs.Counts(ctx, q.group)
	for coordinatorNotReady(err) && pauseBeforeRetry(ctx) {
		q.counts, err = q.jobs.Counts(ctx, q.group)
	}
	if err != nil || len(q.counts) > 0 {
		return addNamesIfDenied(err, q.group)
	}
	g, err := findShareGroup(ctx, q.admin, q.group)
	if g == nil && err == nil {
		return fmt.Errorf("there is no share group %s; only share groups have failed jobs", q.group)
	}
	return err
}

func (q *queue) all() failedjobs.Selection { return failedjobs.All(failedjobs.TopicsOf(q.counts)...) }

// total returns how many failed jobs the group had when the command began, or -1 if that is unknown.
func (q *queue) total() int64 {
	var sum failedjobs.Counts
	for _, p := range q.counts {
		sum = sum.Plus(p.Counts)
	}
	if sum.OpenLetters < 0 {
		return -1
	}
	return sum.Kept + sum.OpenLetters
}

// timedRequestor gives each request its own timeout.
type timedRequestor struct {
	client  kmsg.Requestor
	timeout time.Duration
}

func (r timedRequestor) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	return r.client.Request(ctx, req)
}

func groupsFailed(o *options) *cobra.Command {
	c := &cobra.Command{
		Use:   "failed GROUP",
		Short: "List a share group's failed jobs",
		Long: "List a share group's failed jobs: those that it keeps for another delivery or for their\n" +
			"dead letter, and those whose dead letter is open. --timeout applies to each request.",
		Args:       requireOneName("group"),
		Example:    "  kafka-gateway groups failed workers",
		SuggestFor: []string{"dlq", "dead-letters", "letters"},
	}
	c.RunE = o.runOnQueue("listing failed jobs", func(ctx context.Context, q *queue) (result, error) {
		out := q.progress.line.Above(c.OutOrStdout())
		if o.json {
			return nil, writeJobsAsJSON(out, q.pages(ctx))
		}
		return nil, o.writeJobTable(out, q.pages(ctx))
	})
	return c
}

// pages yields all failed jobs in full pages. The last page is shorter, may be empty, and comes with any error.
func (q *queue) pages(ctx context.Context) iter.Seq2[[]failedjobs.Job, error] {
	return func(yield func([]failedjobs.Job, error) bool) {
		page := make([]failedjobs.Job, 0, failedjobs.PageSize)
		var listed int64
		for job, err := range failedjobs.List(ctx, q.jobs, q.group, q.all()) {
			if err != nil {
				yield(page, err)
				return
			}
			page = append(page, job)
			if len(page) < failedjobs.PageSize {
				continue
			}
			if !yield(page, nil) {
				return
			}
			listed += failedjobs.PageSize
			q.progress.show(listed, q.total(), "")
			page = page[:0]
		}
		yield(page, nil)
	}
}

// writeJobsAsJSON writes one array, which is complete as a document even if a request fails.
func writeJobsAsJSON(w io.Writer, pages iter.Seq2[[]failedjobs.Job, error]) error {
	array := jsonArray[failedjobs.Job]{w: w}
	for page, listErr := range pages {
		if err := errors.Join(array.append(page), listErr); err != nil {
			return errors.Join(err, array.close())
		}
	}
	return array.close()
}

// writeJobTable aligns the columns within each page.
func (o *options) writeJobTable(w io.Writer, pages iter.Seq2[[]failedjobs.Job, error]) error {
	first := true
	out := bufio.NewWriter(w) // a table is written a cell at a time
	for page, listErr := range pages {
		if err := errors.Join(o.print(out, jobRows{page, first}), out.Flush(), listErr); err != nil {
			return err
		}
		first = false
	}
	return nil
}

// jobRows is a page of the table of failed jobs.
type jobRows struct {
	jobs       []failedjobs.Job
	withHeader bool
}

func (rows jobRows) table(t *table) {
	header := []string{"TOPIC", "PARTITION", "OFFSET", "STATE", "CAUSE", "DELIVERIES", "NEXT-TRY", "LETTER-TIME"}
	// A later page has no header, but its columns are as wide as if it had.
	row := func(cells ...any) {
		for i := range len(cells) - 1 {
			cells[i] = fmt.Sprintf("%-*v", len(header[i]), cells[i])
		}
		t.row(cells...)
	}
	if rows.withHeader {
		t.rows = append(t.rows, header)
	}
	for _, j := range rows.jobs {
		row(j.Topic, j.Partition, j.Offset, j.State, j.Cause, j.Deliveries, timeCell(j.NextTry), timeCell(j.LetterTime))
	}
}

func timeCell(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format(time.RFC3339)
}
