package console

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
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
	s := browse.Search{Text: strings.TrimSpace(values.Get("search")), Scope: browse.Anywhere}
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

// newSearchProgress describes the step of a search that has read page with q.
func newSearchProgress(r messageRequest, q browse.Query, page browse.Page) *searchProgress {
	s := &searchProgress{Search: q.Search, Step: stepTotals(q, page), Remaining: remaining(q, page.Next), Direction: "newer"}
	if q.Backward {
		s.Direction = "older"
	}
	if page.Undecoded != nil {
		s.Undecoded = page.Undecoded.Error()
	}
	overall := searchTotals{r.earlier.Matches + s.Step.Matches, r.earlier.Searched + s.Step.Searched}
	if overall != s.Step {
		s.Overall = &overall
	}
	if r.sweeping {
		s.MorePartitions = r.topic.Partitions - r.nextRange()
	}
	s.Passed = fractionSearched(r, q, s.Remaining)
	s.Continue = s.linkNextStep(r, page.Next, overall)
	return s
}

// stepTotals counts the matches of one page, and the offsets that it has searched.
func stepTotals(q browse.Query, page browse.Page) (step searchTotals) {
	for i, p := range q.Partitions {
		step.Searched += max(page.Next[i], p.Position) - min(page.Next[i], p.Position)
	}
	for _, e := range page.Entries {
		if e.Kind == browse.Record {
			step.Matches++
		}
	}
	return step
}

// fractionSearched returns how much of a search is done, if the page's partitions have offsetsLeft to search.
//
// If a topic is searched in ranges, each partition counts the same. With 256 partitions, a search that is
// halfway through the range 64 to 127 has done (64 + 0.5*64) / 256 of its work.
func fractionSearched(r messageRequest, q browse.Query, offsetsLeft int64) float64 {
	var offsets int64
	for _, p := range q.Partitions {
		offsets += p.End - p.Start
	}
	ofRange := 1 - float64(offsetsLeft)/float64(max(offsets, 1))
	if !r.sweeping {
		return ofRange
	}
	partitionsBefore := float64(r.partitions[0])
	partitionsDone := partitionsBefore + ofRange*float64(len(r.partitions))
	return partitionsDone / float64(r.topic.Partitions)
}

// nextRange returns the first partition after those of the request.
func (q messageRequest) nextRange() int32 { return q.partitions[len(q.partitions)-1] + 1 }

// linkNextStep returns the link that continues a search, or "" if it is complete. The search continues in the
// same partitions at the positions next, or else at the start of the next range.
func (s *searchProgress) linkNextStep(r messageRequest, next []int64, overall searchTotals) string {
	totals := formatPositions([]int64{overall.Matches, overall.Searched})
	link := func(parameter, value string) string {
		return linkWith("messages", r.values, "before", "", "after", "", "earlier", totals, parameter, value)
	}
	switch {
	case s.Remaining > 0 && r.backward:
		return link("before", formatPositions(next))
	case s.Remaining > 0:
		return link("after", formatPositions(next))
	case s.MorePartitions > 0:
		return link("first", fmt.Sprint(r.nextRange()))
	}
	return ""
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
