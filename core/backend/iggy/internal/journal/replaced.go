package journal

import (
	"maps"
	"slices"
	"time"
)

// replacedGenerations delays the deletion of old generations until their successors are on the server's disk.
// Iggy makes the deletion of a topic durable at once, but cannot be asked to sync another topic. If the old
// generation were deleted at once, a power failure could leave neither the old one nor the new one.
type replacedGenerations struct {
	// writeBack is how long the server may have a record only in memory. It is 0 if it syncs every send.
	writeBack time.Duration
	until     map[uint64]time.Time // by generation: when it may be deleted
}

// add keeps a generation for one write-back time.
func (r *replacedGenerations) add(number uint64) { r.until[number] = time.Now().Add(r.writeBack) }

// inherit takes over the generations that earlier owners have replaced. newestFirst begins with the current
// generation, which has been authoritative for at least age.
//
// If each new owner waited for a whole write-back time, frequent takeovers would keep all generations for
// ever. So inherit subtracts the time that has certainly passed. Generation 5, say, had been replaced by 6
// at the latest when 7 was created.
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
