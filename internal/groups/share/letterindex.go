package share

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// letterIndex lists a queue's open letters in one partition of a dead-letter topic, so that they can be counted and
// found without reading the log. It takes 24 bytes for each run of letters. It does no I/O.
type letterIndex struct {
	bookmark bookmark
	// epoch is the leader epoch of the log that has been read, and scanned the offset up to which.
	epoch   int32
	scanned int64
	open    []letterRun // ascending
}

// letterRun is a range of letters whose originals are in one partition.
type letterRun struct {
	window.Range
	partition int32
}

// add indexes a result of readLetters.
func (x *letterIndex) add(letters []letter, next int64) {
	for _, l := range letters {
		last := len(x.open) - 1
		switch {
		case !x.bookmark.isOpen(l.at):
		case last >= 0 && x.open[last].Last+1 == l.at && x.open[last].partition == l.partition:
			x.open[last].Last = l.at
		default:
			x.open = append(x.open, letterRun{window.Range{First: l.at, Last: l.at}, l.partition})
		}
	}
	x.scanned = next
}

// nextOpen returns the first open letter at or after an offset, or x.scanned if there is none.
func (x *letterIndex) nextOpen(offset int64) int64 {
	i := sort.Search(len(x.open), func(i int) bool { return x.open[i].Last >= offset })
	if i == len(x.open) {
		return x.scanned
	}
	return max(x.open[i].First, offset)
}

// remove takes the letters in r out of the index, and returns them. It does not modify the slice that x had.
func (x *letterIndex) remove(r window.Range) (removed []letterRun) {
	if x.nextOpen(r.First) > r.Last {
		return nil
	}
	left := make([]letterRun, 0, len(x.open)+1)
	keep := func(runs []letterRun, run letterRun, first, last int64) []letterRun {
		if part := run.Intersect(window.Range{First: first, Last: last}); part.Len() > 0 {
			return append(runs, letterRun{part, run.partition})
		}
		return runs
	}
	for _, run := range x.open {
		left = keep(left, run, 0, r.First-1)
		removed = keep(removed, run, r.First, r.Last)
		left = keep(left, run, r.Last+1, math.MaxInt64)
	}
	x.open = left
	return removed
}

// closing returns the index that results from closing some ranges. Its bookmark has as few closed ranges as possible.
func (x letterIndex) closing(ranges ...window.Range) *letterIndex {
	for _, r := range ranges {
		x.remove(r)
	}
	closed := slices.Concat(x.bookmark.closed, ranges)
	slices.SortFunc(closed, func(a, b window.Range) int { return cmp.Compare(a.First, b.First) })
	b := bookmark{first: x.nextOpen(0)}
	for _, r := range closed {
		last := len(b.closed) - 1
		switch {
		case r.Last < b.first:
		case last >= 0 && x.nextOpen(b.end()) >= r.First: // no open letter lies between the two
			b.closed[last].Last = max(b.closed[last].Last, r.Last)
		default:
			b.closed = append(b.closed, window.Range{First: max(r.First, b.first), Last: r.Last})
		}
	}
	x.bookmark = b
	return &x
}
