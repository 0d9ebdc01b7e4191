package console

import (
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/iggykafka/gateway/admin/internal/browse"
	"github.com/iggykafka/gateway/internal/util/parse"
)

const (
	// searchTime is how long one page of a search starts further batches.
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

// searchProgress says how far a search has got. Its numbers are offsets.
type searchProgress struct {
	Matches int
	// Searched is the part of this page, and Remaining lies between it and the end of the search.
	Searched, Remaining int64
	// Passed of the Total offsets of the partitions are behind the search.
	Passed, Total int64
	Direction     string // older or newer
	Continue      string // link; empty at the end
	// Undecoded is a reason why some records were searched only as raw bytes.
	Undecoded string
}

func newSearchProgress(q browse.Query, page browse.Page, older, newer string) *searchProgress {
	s := &searchProgress{Direction: "newer", Continue: newer, Remaining: remaining(q, page.Next)}
	if q.Backward {
		s.Direction, s.Continue = "older", older
	}
	for i, p := range q.Partitions {
		s.Searched += max(page.Next[i], p.Position) - min(page.Next[i], p.Position)
		s.Total += p.End - p.Start
	}
	s.Passed = s.Total - s.Remaining
	for _, e := range page.Entries {
		if e.Kind == browse.Record {
			s.Matches++
		}
	}
	if page.Undecoded != nil {
		s.Undecoded = page.Undecoded.Error()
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
