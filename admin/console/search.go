package console

import (
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/iggykafka/gateway/admin/internal/browse"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// This file has the search of the message browser. A search runs in steps: each page searches for a limited time,
// and links to the next step. The link carries the position and the totals so far.

const (
	// searchTime is the time after the request's arrival at which a step of a search starts no further batch.
	searchTime = 2500 * time.Millisecond
	// maxSearchText is in bytes.
	maxSearchText = 1000
)

func parseSearch(values url.Values) (browse.Search, error) {
	s := browse.Search{Text: values.Get("search"), Scope: browse.Anywhere}
	if len(s.Text) > maxSearchText {
		return s, errors.New("search: the text is too long")
	}
	if values.Get("in") == "" {
		return s, nil
	}
	scope, err := parse.Enum(values.Get("in"), string(browse.Anywhere), string(browse.InKeys), string(browse.InValues), string(browse.InHeaders))
	if err != nil {
		return s, fmt.Errorf("search in: %w", err)
	}
	s.Scope = browse.Scope(scope)
	return s, nil
}

// searchTotals counts what a search has found, and the offsets that it has searched.
type searchTotals struct{ Matches, Searched int64 }

// searchProgress is what a page shows about a search: its text, how far it has got, and how to continue.
type searchProgress struct {
	browse.Search
	// Step is the part of this page. Overall includes the previous steps, and is nil in the first.
	Step    searchTotals
	Overall *searchTotals
	// Remaining counts the offsets that are still to be searched in the page's partitions. MorePartitions counts the
	// partitions in the later ranges, if the topic is searched in ranges.
	Remaining      int64
	MorePartitions int32
	// Passed is the fraction of the whole search that is done, from 0 to 1.
	Passed    float64
	Direction string // older or newer
	Continue  string // link; empty at the end
	// Undecoded is a reason why some records were searched only as raw bytes.
	Undecoded string
}

func newSearchProgress(r messageRequest, q browse.Query, page browse.Page) *searchProgress {
	s := &searchProgress{Search: q.Search, Direction: "newer", Remaining: remaining(q, page.Next), Passed: 1}
	var offsets int64
	for i, p := range q.Partitions {
		s.Step.Searched += max(page.Next[i], p.Position) - min(page.Next[i], p.Position)
		offsets += p.End - p.Start
	}
	for _, e := range page.Entries {
		if e.Kind == browse.Record {
			s.Step.Matches++
		}
	}
	if page.Undecoded != nil {
		s.Undecoded = page.Undecoded.Error()
	}
	overall := searchTotals{r.earlier.Matches + s.Step.Matches, r.earlier.Searched + s.Step.Searched}
	if overall != s.Step {
		s.Overall = &overall
	}
	s.Passed -= float64(s.Remaining) / float64(max(offsets, 1))
	next := r.partitions[len(r.partitions)-1] + 1
	if r.sweeping {
		s.MorePartitions = r.topic.Partitions - next
		s.Passed = (float64(r.partitions[0]) + s.Passed*float64(len(r.partitions))) / float64(r.topic.Partitions)
	}
	position := "after"
	if q.Backward {
		s.Direction, position = "older", "before"
	}
	from := []string{"before", "", "after", "", "earlier", formatPositions([]int64{overall.Matches, overall.Searched})}
	if s.Remaining > 0 {
		s.Continue = linkWith("messages", r.values, append(from, position, formatPositions(page.Next))...)
	} else if s.MorePartitions > 0 {
		s.Continue = linkWith("messages", r.values, append(from, "first", fmt.Sprint(next))...)
	}
	return s
}

// remaining counts the offsets that a query has yet to read after the positions next.
func remaining(q browse.Query, next []int64) (offsets int64) {
	for i, p := range q.Partitions {
		if q.Backward {
			offsets += next[i] - p.Start
		} else {
			offsets += p.End - next[i]
		}
	}
	return offsets
}
