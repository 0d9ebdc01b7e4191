package host

import (
	"container/heap"
	"sync"
)

// unusedGroups orders the groups that can leave memory by their last use. It is safe for concurrent use. Its lock may be
// taken while a group's is held, but never the reverse.
type unusedGroups struct {
	mu    sync.Mutex
	order byLastUse
	bytes int64
}

// unusedMark is an entry's part of the unusedGroups. Both locks are held to change it, except that index needs only
// that of the unusedGroups.
type unusedMark struct {
	listed bool
	index  int   // in the heap
	since  int64 // the last use, in Unix seconds
	bytes  int64
}

// put adds a locked entry, or updates it.
func (u *unusedGroups) put(e *entry, since, bytes int64) {
	m := &e.unused
	if m.listed && m.since == since && m.bytes == bytes { // so a busy group takes the shared lock once a second
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.bytes += bytes - m.bytes
	m.since, m.bytes = since, bytes
	if m.listed {
		heap.Fix(&u.order, m.index)
		return
	}
	m.listed = true
	heap.Push(&u.order, e)
}

// remove removes a locked entry, if it is listed.
func (u *unusedGroups) remove(e *entry) {
	if !e.unused.listed {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	heap.Remove(&u.order, e.unused.index)
	u.bytes -= e.unused.bytes
	e.unused = unusedMark{}
}

// oldest returns the unlocked entry that has been unused for longest, or nil.
func (u *unusedGroups) oldest() *entry {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.order) == 0 {
		return nil
	}
	return u.order[0]
}

// size returns the number of the groups, and their bytes.
func (u *unusedGroups) size() (groups int, bytes int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.order), u.bytes
}

// byLastUse implements heap.Interface.
type byLastUse []*entry

func (h *byLastUse) Len() int           { return len(*h) }
func (h *byLastUse) Less(i, j int) bool { return (*h)[i].unused.since < (*h)[j].unused.since }

func (h *byLastUse) Swap(i, j int) {
	order := *h
	order[i], order[j] = order[j], order[i]
	order[i].unused.index, order[j].unused.index = i, j
}

func (h *byLastUse) Push(x any) {
	e := x.(*entry)
	e.unused.index = len(*h)
	*h = append(*h, e)
}

func (h *byLastUse) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return e
}
