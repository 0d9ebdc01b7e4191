package journal

import (
	"maps"
	"slices"
	"time"
)

// replacedGenerations are kept until their successors are on the server's disk. Iggy deletes a topic
// durably at once, but cannot be asked to sync one. A power failure would otherwise leave neither.
type replacedGenerations struct {
	// writeBack is how long the server may have a record only in memory. It is 0 if it syncs every send.
	writeBack time.Duration
	until     map[uint64]time.Time
}

// add keeps a generation for one write-back time.
func (r *replacedGenerations) add(number uint64) { r.until[number] = time.Now().Add(r.writeBack) }

// inherit keeps the predecessors of the current generation, which is the first of the list and has the given
// age. It counts the time that has certainly passed, or frequent takeovers would keep all of them. A generation
// had been replaced when the one after its successor was created.
func (r *replacedGenerations) inherit(newestFirst []generation, age time.Duration) {
	clear(r.until)
	for i := 1; i < len(newestFirst); i++ {
		passed := age + newestFirst[0].created.Sub(newestFirst[max(i-2, 0)].created)
		r.until[newestFirst[i].number] = time.Now().Add(r.writeBack - max(passed, 0))
	}
}

// extend keeps all generations as long as one that is added now.
func (r *replacedGenerations) extend() {
	for number := range r.until {
		r.add(number)
	}
}

// numbers returns the generations, oldest first.
func (r *replacedGenerations) numbers() []uint64 { return slices.Sorted(maps.Keys(r.until)) }

// expire removes and returns the generations that may be deleted, oldest first.
func (r *replacedGenerations) expire(now time.Time) (expired []uint64) {
	for number, until := range r.until {
		if !now.Before(until) {
			expired = append(expired, number)
			delete(r.until, number)
		}
	}
	slices.Sort(expired)
	return expired
}
