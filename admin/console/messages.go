package console

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/iggykafka/gateway/admin/internal/browse"
	"github.com/iggykafka/gateway/admin/internal/payload"
)

// The message browser serves four kinds of requests, which messageQuery tells apart:
//
//   - A first page begins where the form says: at the newest or the oldest records, at an offset or at a time.
//   - A later page comes from the link Older or Newer, which carries an offset for each partition.
//   - A poll comes from a browser that follows the topic, and asks for the records since its last response.
//   - A sweep is a search in a topic with too many partitions to merge. Each page covers one range of them.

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
	recordLimits = browse.Limits{Key: 16 << 10, Value: 128 << 10, Headers: 100, Header: 1 << 10, LongHeaders: 128 << 10}
)

// messagePages builds the message browser, a record's page and its downloads.
type messagePages struct {
	records recordReader
	plugins []string // through which records pass
	menu    actionMenu
}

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
	Actions         []actionLink
	Rows            []messageRow
	Empty           string // shown instead of rows
	Limited, Merged bool
	NewestFirst     bool
	Older, Newer    string          // links; empty at the ends
	Search          *searchProgress // nil without a search

	// Follow is set if the page has the newest records. It is the link that the browser polls for later ones. If
	// more have arrived than one poll returns, the response has the newest, and Skipped counts the offsets left out.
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

func (mp messagePages) list(ctx context.Context, r *http.Request) (any, error) {
	q, err := mp.records.messageRequest(ctx, r.URL.Query())
	if err != nil {
		return nil, err
	}
	t := q.topic
	p := messagesPage{
		Name: t.Name, LastPartition: t.Partitions - 1, Form: q.values, Plugins: mp.plugins,
		Formats: q.formatChoices("messages"), Merged: len(q.partitions) > 1 || q.sweeping, NewestFirst: q.start == atNewest,
	}
	p.Actions = mp.menu.only("produce").topicLinks(ctx, t)
	for i := 0; i < int(t.Partitions) && t.Partitions <= maxMerged; i++ {
		p.Partitions = append(p.Partitions, strconv.Itoa(i))
	}
	restart := url.Values{}
	for _, kept := range []string{"name", "partition", "format", "search", "in", "group"} {
		restart[kept] = q.values[kept]
	}
	p.Starts = []choice{
		{"Newest", linkWith("messages", restart), q.isFirstPage(atNewest)},
		{"Oldest", linkWith("messages", restart, "from", string(atOldest)), q.isFirstPage(atOldest)},
	}
	if q.invalid != nil {
		p.Invalid = q.invalid.Error()
		return p, nil
	}
	decode, cancel := mp.records.decoder(ctx, t.Name)
	defer cancel()
	query, page, err := mp.records.browse(ctx, t, func() (browse.Query, error) { return mp.records.pageQuery(ctx, q, decode) })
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
	if q.isFirstPage(atNewest) && !q.sweeping {
		p.linkFollow(query)
	}
	if q.isPoll() {
		p.Skipped = remaining(query, page.Next)
	}
	return p, nil
}

// isFirstPage reports whether the page begins at the given start, and not at the offsets of the link Older or Newer.
func (q messageQuery) isFirstPage(at start) bool { return q.start == at && q.positions == nil }

func (q messageQuery) isPoll() bool { return q.since != nil }

func (q messageRequest) formatChoices(page string) []choice {
	link := func(label string, format payload.Format) choice {
		return choice{label, linkWith(page, q.values, "format", string(format)), format == q.format}
	}
	return []choice{link("Auto", payload.Auto), link("Text", payload.Text), link("JSON", payload.JSON), link("Hex", payload.Hex)}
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
	if q.isFirstPage(atOffset) && !p.Merged && q.offset < first.Start {
		p.Note = fmt.Sprintf("Offset %d has been deleted.", q.offset)
	}
	switch {
	case !q.sweeping && !slices.ContainsFunc(partitions, func(p browse.Partition) bool { return p.Start < p.End }):
		p.Empty = "There are no records."
	case q.search.Text != "":
		p.Empty = "No records match in the part that was searched."
	case p.Limited:
		p.Empty = "There are no records in the part that was read."
	case q.isFirstPage(atOffset):
		p.Empty = fmt.Sprintf("There are no records at or after offset %d.", q.offset)
	case q.isFirstPage(atTime):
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
