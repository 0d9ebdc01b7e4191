package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/admin/internal/browse"
	"github.com/iggykafka/gateway/admin/internal/payload"
	"github.com/iggykafka/gateway/core/backend"
)

const (
	// messagesPerPage is the length of a page of the message browser.
	messagesPerPage = 25
	// messagesPerPoll replaces it while the browser follows a topic.
	messagesPerPoll = 100
	// readersAtOnce is how many pages read records together. More pages wait.
	readersAtOnce = 2
)

// How much of a record is shown in the list, and on the record's own page.
var (
	listLimits   = browse.Limits{Key: 256, Value: 2 << 10, Headers: 8, Header: 128}
	recordLimits = browse.Limits{Key: 16 << 10, Value: 128 << 10, Headers: 100, Header: 1 << 10}
)

type messagesPage struct {
	Name string
	// Partitions lists the choices of the form. It is empty if there are too many to merge.
	Partitions    []string
	LastPartition int32
	// Form has the parameters as they were typed, and Invalid says what is wrong with them.
	Form    url.Values
	Invalid string

	Starts, Formats []choice
	Summary, Note   string
	Plugins         []string
	Rows            []messageRow
	Empty           string // shown instead of rows
	Limited, Merged bool
	NewestFirst     bool
	Older, Newer    string          // links; empty at the ends
	Search          *searchProgress // nil without a search

	// Follow links to the records that arrive after this page, if it has the newest ones. Such a
	// page leaves out the Skipped offsets before its own records.
	Follow  string
	Skipped int64
}

// choice is one link of a group, of which one may be current.
type choice struct {
	Label, Link string
	Current     bool
}

func (p messagesPage) status() int {
	if p.Invalid != "" {
		return http.StatusBadRequest
	}
	return http.StatusOK
}

func (c *Console) messages(ctx context.Context, r *http.Request) (any, error) {
	q, err := c.messageRequest(ctx, r.URL.Query())
	if err != nil {
		return nil, err
	}
	t := q.topic
	p := messagesPage{
		Name: t.Name, LastPartition: t.Partitions - 1, Form: q.values, Plugins: c.Sensitive.FetchPlugins,
		Formats: q.formatChoices("messages"), Merged: len(q.partitions) > 1 || q.sweeping, NewestFirst: q.start == atNewest,
	}
	for i := 0; i < int(t.Partitions) && t.Partitions <= maxMerged; i++ {
		p.Partitions = append(p.Partitions, strconv.Itoa(i))
	}
	restart := url.Values{}
	for _, kept := range []string{"name", "partition", "format", "search", "in", "group"} {
		restart[kept] = q.values[kept]
	}
	p.Starts = []choice{
		{"Newest", linkWith("messages", restart), q.start == atNewest && q.positions == nil},
		{"Oldest", linkWith("messages", restart, "from", string(atOldest)), q.start == atOldest && q.positions == nil},
	}
	if q.invalid != nil {
		p.Invalid = q.invalid.Error()
		return p, nil
	}
	decode, cancel := c.decoder(ctx)
	defer cancel()
	query, page, err := c.browse(ctx, t, func() (browse.Query, error) { return c.pageQuery(ctx, q, decode) })
	if err != nil {
		return nil, err
	}
	if query.Backward != p.NewestFirst {
		slices.Reverse(page.Entries)
	}
	searching := q.search.Text != ""
	p.Rows, p.Limited = messageRows(q, page.Entries, !p.Merged && !searching), page.Limited && !searching
	p.describe(q.messageQuery, query.Partitions)
	p.linkNeighbors(query, page.Next)
	if searching {
		p.Search = newSearchProgress(q, query, page)
	}
	if q.start == atNewest && q.positions == nil && !q.sweeping {
		p.linkFollow(query)
	}
	if q.since != nil {
		p.Skipped = remaining(query, page.Next)
	}
	return p, nil
}

func (q messageRequest) formatChoices(page string) []choice {
	link := func(label string, format payload.Format) choice {
		return choice{label, linkWith(page, q.values, "format", string(format)), format == q.format}
	}
	return []choice{link("Auto", payload.Auto), link("Text", payload.Text), link("JSON", payload.JSON), link("Hex", payload.Hex)}
}

// browse reads one page. It plans the page again if retention has meanwhile deleted its start.
func (c *Console) browse(ctx context.Context, t backend.Topic, plan func() (browse.Query, error)) (q browse.Query, page browse.Page, err error) {
	if c.Sensitive.Fetch == nil {
		return q, page, &missing{"This gateway does not serve the Fetch API, so records cannot be read."}
	}
	for range 3 {
		if q, err = plan(); err == nil {
			page, err = browse.Read(ctx, browse.Consumer{Handler: c.Sensitive.Fetch, Topic: t, Leaders: c.leaders}, q)
		}
		if !errors.Is(err, backend.ErrOffsetOutOfRange) {
			break
		}
	}
	if failed, ok := errors.AsType[*browse.HandlerError](err); ok && c.Log != nil {
		c.Log.Warn("cannot fetch records for the console", zap.String("topic", t.Name), zap.Error(failed.Cause))
	}
	return q, page, err
}

// pageQuery finds the position at which the page starts in each partition.
func (c *Console) pageQuery(ctx context.Context, q messageRequest, decode browse.Decoder) (browse.Query, error) {
	partitions := make([]browse.Partition, len(q.partitions))
	err := each(ctx, len(partitions), func(ctx context.Context, i int) error {
		id := backend.Partition{Topic: q.topic.ID, Index: q.partitions[i]}
		stable, err := c.stable(ctx, id)
		if err != nil {
			return err
		}
		position := stable.End
		switch {
		case q.since != nil:
			stable.Start = min(max(q.since[i], stable.Start), stable.End)
		case q.positions != nil:
			position = q.positions[i]
		case q.start == atOldest:
			position = stable.Start
		case q.start == atOffset:
			position = q.offset
		case q.start == atTime:
			position, err = c.offsetAt(ctx, id, q.time.UnixMilli(), stable.End)
		}
		partitions[i] = browse.Partition{Index: id.Index, Stable: stable, Position: min(max(position, stable.Start), stable.End)}
		return err
	})
	query := browse.Query{Partitions: partitions, Backward: q.backward, Entries: messagesPerPage, Limits: listLimits, Search: q.search, Decode: decode}
	if q.since != nil {
		query.Entries = messagesPerPoll
	}
	if q.search.Text != "" {
		query.Until = pageStart(ctx).Add(searchTime)
	}
	return query, err
}

// stable returns a partition's bounds and the outcomes of its transactions.
func (c *Console) stable(ctx context.Context, p backend.Partition) (backend.Stable, error) {
	// Bounds comes first, because it makes a backend look for records of native clients.
	bounds, err := c.Store.Bounds(ctx, p)
	if txns, ok := backend.As[backend.Transactions](c.Store); ok && err == nil {
		return txns.Stable(ctx, p)
	}
	return backend.Stable{Bounds: bounds, LastStable: bounds.End}, err
}

// offsetAt returns the first offset at or after a time, or end if there is none.
func (c *Console) offsetAt(ctx context.Context, p backend.Partition, ms, end int64) (int64, error) {
	logs, ok := backend.As[interface {
		FindTime(context.Context, backend.Partition, int64) (backend.Found, error)
	}](c.Store)
	if !ok {
		return 0, &missing{"The store cannot search by time."}
	}
	found, err := logs.FindTime(ctx, p, max(ms, 0))
	if found.Offset < 0 {
		return end, err
	}
	return found.Offset, err
}

// describe says what the page shows.
func (p *messagesPage) describe(q messageQuery, partitions []browse.Partition) {
	first := partitions[0]
	switch {
	case q.sweeping:
		p.Summary = fmt.Sprintf("Partitions %d to %d of %d", first.Index, partitions[len(partitions)-1].Index, p.LastPartition+1)
	case p.Merged:
		p.Summary = fmt.Sprintf("All %d partitions", len(partitions))
	case first.Start == first.End:
		p.Summary = fmt.Sprintf("Partition %d", first.Index)
	default:
		p.Summary = fmt.Sprintf("Partition %d (offsets %d to %d)", first.Index, first.Start, first.End-1)
	}
	if p.Partitions == nil && !q.sweeping && p.Form.Get("partition") == "" {
		p.Note = "The topic has too many partitions to merge, but a search covers all of them."
	}
	if q.start == atTime {
		p.Note = "From " + preciseTime(q.time) + "."
	}
	if q.start == atOffset && q.positions == nil && !p.Merged && q.offset < first.Start {
		p.Note = fmt.Sprintf("Offset %d has been deleted.", q.offset)
	}
	switch {
	case !q.sweeping && !slices.ContainsFunc(partitions, func(p browse.Partition) bool { return p.Start < p.End }):
		p.Empty = "There are no records."
	case q.search.Text != "":
		p.Empty = "No records match in the part that was searched."
	case p.Limited:
		p.Empty = "There are no records in the part that was read."
	case q.positions == nil && q.start == atOffset:
		p.Empty = fmt.Sprintf("There are no records at or after offset %d.", q.offset)
	case q.positions == nil && q.start == atTime:
		p.Empty = "There are no records at or after that time."
	default:
		p.Empty = "There are no further records."
	}
}

// linkNeighbors links to the pages on both sides. next is where reading stopped.
func (p *messagesPage) linkNeighbors(q browse.Query, next []int64) {
	var (
		lower, upper []int64
		older, newer bool
	)
	for i, partition := range q.Partitions {
		lower, upper = append(lower, min(partition.Position, next[i])), append(upper, max(partition.Position, next[i]))
		older, newer = older || lower[i] > partition.Start, newer || upper[i] < partition.End
	}
	if older {
		p.Older = linkWith("messages", p.Form, "after", "", "before", formatPositions(lower))
	}
	if newer {
		p.Newer = linkWith("messages", p.Form, "before", "", "after", formatPositions(upper))
	}
}

func (p *messagesPage) linkFollow(q browse.Query) {
	var ends []int64
	for _, partition := range q.Partitions {
		ends = append(ends, partition.End)
	}
	p.Follow = linkWith("messages", p.Form, "since", formatPositions(ends))
}
