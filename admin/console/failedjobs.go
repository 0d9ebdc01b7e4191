package console

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/lists"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
)

// This file has the table of a share group's failed jobs. jobactions.go retries and drops them.

// jobTable is a page of a share group's failed jobs.
type jobTable struct {
	failedjobs.Counts
	Rows  []jobRow
	Pager pager
	// Unknown is why the jobs cannot be listed, or "".
	Unknown string
	Actions []actionLink // for all jobs
}

type jobRow struct {
	failedjobs.Job
	// These links are empty if the user may not open them.
	RecordLink, LetterLink, RetryLink, DropLink string
}

// HasActions reports whether a row has a link to an action.
func (t jobTable) HasActions() bool {
	return slices.ContainsFunc(t.Rows, func(row jobRow) bool { return row.DropLink != "" })
}

// jobSource returns nil if share groups are off, or if their state cannot list failed jobs.
func (gr groupReader) jobSource() failedjobs.Source {
	source, _ := gr.shares.(failedjobs.Source)
	return source
}

// failuresIn sums the failed jobs of a share group's positions.
func failuresIn(positions []offsetRow) (sum failedjobs.Counts) {
	for _, row := range positions {
		sum = sum.Plus(row.failed)
	}
	return sum
}

// jobsInTopic returns how many failed jobs have their records or dead letters in a topic, or −1 if that is unknown. It
// counts those of the groups that the user may describe.
func (gr groupReader) jobsInTopic(ctx context.Context, topic string) int64 {
	if gr.jobSource() == nil {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, lagTimeout)
	defer cancel()
	groups, err := gr.shares.Groups(ctx)
	if err != nil {
		return -1
	}
	groups = viewer.Filter(ctx, groups, viewer.Group)
	var total atomic.Int64
	err = each(ctx, len(groups), func(ctx context.Context, i int) error {
		rows, err := gr.sharePositions(ctx, groups[i])
		if err != nil {
			return err
		}
		counts := lists.Map(rows, func(row offsetRow) failedjobs.PartitionCounts {
			return failedjobs.PartitionCounts{Topic: row.Topic, Partition: row.Partition.Index, Counts: row.failed}
		})
		jobs, err := failedjobs.InTopic(ctx, gr.jobSource(), groups[i], counts, topic)
		total.Add(jobs)
		return err
	})
	if err != nil {
		return -1
	}
	return total.Load()
}

// listJobs returns the rows of the selected jobs from one index up to another.
func (gr groupReader) listJobs(ctx context.Context, group string, jobs failedjobs.Selection, from, to int) (rows []jobRow, _ error) {
	if gr.jobSource() == nil {
		return nil, failedjobs.ErrUnsupported
	}
	passed := 0
	for job, err := range failedjobs.List(ctx, gr.jobSource(), group, jobs) {
		if err != nil {
			return nil, err
		}
		passed++
		if passed > from {
			rows = append(rows, jobRow{Job: job})
		}
		if passed >= to {
			break
		}
	}
	return rows, nil
}

// failedJobs returns the table for a share group's page, or nil if no job has failed. An error costs only the table.
func (gp groupPages) failedJobs(ctx context.Context, r *http.Request, group string, positions []offsetRow) *jobTable {
	t := &jobTable{Counts: failuresIn(positions)}
	if t.Counts == (failedjobs.Counts{}) {
		return nil
	}
	if t.OpenLetters < 0 {
		t.Unknown = "the dead letters cannot be counted now"
		return t
	}
	t.Pager = paged(r, "failed jobs", "failed", int(t.Kept+t.OpenLetters), pageSize)
	rows, err := gp.groups.listJobs(ctx, group, failedjobs.All(topicsOf(positions)...), t.Pager.From, t.Pager.To)
	if err != nil {
		t.Unknown = err.Error()
	}
	mayAct := gp.menu.on() && link("group", group) != "" && viewer.May(ctx, read, viewer.Group(group))
	for _, row := range rows {
		if gp.showsRecords() {
			row.linkRecords(ctx)
		}
		if mayAct {
			row.linkActions(ctx, group)
		}
		t.Rows = append(t.Rows, row)
	}
	if mayAct && failuresIn(readable(ctx, positions)) != (failedjobs.Counts{}) {
		t.Actions = []actionLink{{"Retry all", link(retryPath, group), false}, {"Drop all", link(dropPath, group), true}}
	}
	return t
}

func (row *jobRow) linkRecords(ctx context.Context) {
	to := func(id failedjobs.ID) string {
		if id.Topic == "" || !viewer.May(ctx, read, viewer.Topic(id.Topic)) {
			return ""
		}
		return linkWith("message", recordQuery(id.Topic, id.Partition, id.Offset))
	}
	row.LetterLink = to(row.Letter)
	if row.State != failedjobs.Expired { // its offset may have another record now
		row.RecordLink = to(row.ID)
	}
}

func (row *jobRow) linkActions(ctx context.Context, group string) {
	if !viewer.May(ctx, read, viewer.Topic(row.Topic)) {
		return
	}
	query := url.Values{"name": {group}, "job": {row.ID.String()}}
	row.DropLink = linkWith(dropPath, query)
	if row.State != failedjobs.Expired {
		row.RetryLink = linkWith(retryPath, query)
	}
}
