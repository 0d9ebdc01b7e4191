package share

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// letterIndex lists a queue's open letters in one partition of a dead-letter topic, so that they can be counted and
// found without reading the log. It takes 32 bytes for each run of letters. It does no I/O.
type letterIndex struct {
	bookmark bookmark
	// epoch is the leader epoch of the log that has been read, and scanned the offset up to which.
	epoch   int32
	scanned int64
	open    []letterRun // ascending
	// copied is set if the log was a mirror when the index began, so that a replica or a migration moves the bookmark.
	copied bool
	// counted is how many of the open letters have been counted as dropped. They are those whose jobs lie before
	// logStarts, which is nil until openLetters.countExpired has run.
	counted   int64
	logStarts logStarts
	// replaced is the index that this one replaces, until this one has read its whole log and can be compared with it.
	replaced *letterIndex
}

// letterRun is a range of letters whose originals follow each other in one partition, from the offset original on.
type letterRun struct {
	window.Range
	partition int32
	original  int64
}

func (r letterRun) continuesWith(l letter) bool {
	return r.Last+1 == l.at && r.partition == l.partition && r.original+r.Len() == l.offset
}

// agreesWith reports whether two runs name the same jobs where they overlap.
func (r letterRun) agreesWith(other letterRun) bool {
	return r.partition == other.partition && r.original-r.First == other.original-other.First
}

func lettersIn(runs []letterRun) (letters int64) {
	for _, run := range runs {
		letters += run.Len()
	}
	return letters
}

// logStarts has the log start offsets of a topic of jobs, by partition.
type logStarts map[int32]int64

// expiredIn returns the number of letters whose originals lie before the start of their logs.
func (s logStarts) expiredIn(runs []letterRun) (letters int64) {
	for _, run := range runs {
		letters += min(max(s[run.partition]-run.original, 0), run.Len())
	}
	return letters
}

// add indexes a result of readLetters.
func (x *letterIndex) add(letters []letter, next int64) {
	for _, l := range letters {
		last := len(x.open) - 1
		switch {
		case !x.bookmark.isOpen(l.at):
		case last >= 0 && x.open[last].continuesWith(l):
			x.open[last].Last = l.at
		default:
			x.open = append(x.open, letterRun{window.Range{First: l.at, Last: l.at}, l.partition, l.offset})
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
			return append(runs, letterRun{part, run.partition, run.original + part.First - run.First})
		}
		return runs
	}
	for _, run := range x.open {
		left = keep(left, run, 0, r.First-1)
		removed = keep(removed, run, r.First, r.Last)
		left = keep(left, run, r.Last+1, math.MaxInt64)
	}
	x.open = left
	x.counted = max(x.counted-x.logStarts.expiredIn(removed), 0)
	return removed
}

// lose is remove for letters that nobody has retried. It returns how many of them have yet to be counted as dropped.
func (x *letterIndex) lose(ranges ...window.Range) int64 {
	before := lettersIn(x.open) - x.counted
	for _, r := range ranges {
		x.remove(r)
	}
	return max(before-max(lettersIn(x.open)-x.counted, 0), 0)
}

// missingIn returns the open letters that some runs lack, or that name other jobs there.
func (x *letterIndex) missingIn(runs []letterRun) (missing []window.Range) {
	for _, run := range x.open {
		for len(runs) > 0 && runs[0].Last < run.First {
			runs = runs[1:]
		}
		next := run.First
		for i := 0; i < len(runs) && runs[i].First <= run.Last; i++ {
			if !run.agreesWith(runs[i]) {
				continue
			}
			if next < runs[i].First {
				missing = append(missing, window.Range{First: next, Last: runs[i].First - 1})
			}
			next = runs[i].Last + 1
		}
		if next <= run.Last {
			missing = append(missing, window.Range{First: next, Last: run.Last})
		}
	}
	return missing
}

// closing returns the index that results from closing some ranges. Its bookmark has as few closed ranges as possible.
func (x letterIndex) closing(ranges ...window.Range) *letterIndex {
	for _, r := range ranges {
		x.remove(r)
	}
	closed := slices.Concat(x.bookmark.closed, ranges)
	slices.SortFunc(closed, func(a, b window.Range) int { return cmp.Compare(a.First, b.First) })
	b := bookmark{first: x.nextOpen(0), expired: x.counted}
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
