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
