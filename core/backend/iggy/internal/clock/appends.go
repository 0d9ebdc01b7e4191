package clock

import (
	"math"
	"slices"
	"sync"
)

// Appends notes sends as marks, and thins those out to bound its memory.
// Marks are at least minMarkGap ms apart, and an older mark is
// kept only if the gap before it is at least its age divided by markShare. A month takes fewer than 150 marks.
const (
	minMarkGap = 1000
	markShare  = 8
)

// Appends remembers when the gateway wrote to a partition, by its own clock. The server's append times can make
// records look older than they are, if its clock has been set forward since, or the nodes of a cluster disagree.
// The gateway's own notes then prove that the records are young. The zero value is empty. It is safe for concurrent use.
type Appends struct {
	mu    sync.Mutex
	marks []mark // ascending
}

// mark says that a send at an offset was confirmed at a time in ms.
type mark struct{ offset, ms int64 }

// Add records a send.
func (a *Appends) Add(offset, ms int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	// Skip a send that soon follows the last mark, unless its offset shows that the log was truncated.
	if n := len(a.marks); n > 0 && offset > a.marks[n-1].offset && ms-a.marks[n-1].ms < minMarkGap {
		return
	}
	kept := a.marks[:0]
	for _, m := range a.marks {
		truncated := m.offset >= offset
		n := len(kept)
		tooClose := n > 0 && m.ms-kept[n-1].ms < (ms-m.ms)/markShare
		if !truncated && !tooClose {
			kept = append(kept, m)
		}
	}
	a.marks = append(kept, mark{offset, ms})
}

// Since returns the first offset that is known to have been written at or after a time in ms, or
// math.MaxInt64.
func (a *Appends) Since(ms int64) int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := slices.IndexFunc(a.marks, func(m mark) bool { return m.ms >= ms }); i >= 0 {
		return a.marks[i].offset
	}
	return math.MaxInt64
}
