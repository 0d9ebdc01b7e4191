package traffic

import (
	"cmp"
	"maps"
	"slices"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/internal/requests"
)

// row is the recent traffic of one client in one topic.
type row struct {
	topic   uuid.UUID
	current Flow
	minute  [rateIntervals]Flow // the latest intervals, newest first
	// intervals is how many of those the row has existed for.
	intervals int
	// throttledFor is for how many more intervals the last minute includes a throttled request.
	throttledFor int
}

// bytesPerInterval compares rows of different ages, so that a new client can displace an old one.
func (r *row) bytesPerInterval() int64 {
	return sum(r.minute[:]).bytes() / int64(max(r.intervals, 1))
}

// rows has a row for each counter of a client. It is not safe for concurrent use.
type rows struct {
	byKey     map[key]*row
	throttled map[requests.Client]bool // in the current interval
}

func newRows() rows { return rows{map[key]*row{}, map[requests.Client]bool{}} }

// add adds what the counter k has counted in a topic.
func (rs rows) add(k key, topic uuid.UUID, f Flow) {
	r := rs.byKey[k]
	if r == nil || r.topic != topic { // a topic that is created again begins at zero
		r = &row{topic: topic}
		rs.byKey[k] = r
	}
	r.current.add(f)
}

func (rs rows) throttle(c requests.Client) {
	if len(rs.throttled) < maxRows {
		rs.throttled[c] = true
	}
}

// sample completes an interval, and returns the rows that have been idle for a minute.
func (rs rows) sample() (idle []key) {
	for k, r := range rs.byKey {
		copy(r.minute[1:], r.minute[:])
		r.minute[0] = r.current
		r.current = Flow{}
		r.intervals = min(r.intervals+1, rateIntervals)
		r.throttledFor = max(r.throttledFor-1, 0)
		if rs.throttled[k.client] {
			r.throttledFor = rateIntervals
		}
		if sum(r.minute[:]) == (Flow{}) {
			idle = append(idle, k)
		}
	}
	clear(rs.throttled)
	return idle
}

// smallestTenth returns the rows with the least traffic, and the bytes per interval of the largest of them.
func (rs rows) smallestTenth() (smallest []key, bytes int64) {
	sizes := make(map[key]int64, len(rs.byKey))
	for k, r := range rs.byKey {
		sizes[k] = r.bytesPerInterval()
	}
	keys := slices.SortedFunc(maps.Keys(sizes), func(a, b key) int { return cmp.Compare(sizes[a], sizes[b]) })
	smallest = keys[:len(keys)/10]
	for _, k := range smallest {
		bytes = sizes[k]
	}
	return smallest, bytes
}
