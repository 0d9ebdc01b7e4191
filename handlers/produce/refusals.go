package produce

import (
	"hash/maphash"
	"math"
	"sync"
	"time"
)

const (
	// maxRefusals bounds the table, at about 200 bytes for each entry.
	maxRefusals = 100_000
	// A full table evicts entries of this age. The requests that their producers had in flight
	// completed long ago, because an append takes at most [maxAppendTimeout].
	settledAfter = 10 * maxAppendTimeout
	// sweepInterval is the least time between two searches for such entries.
	sweepInterval = time.Second
)

// sequenceKey identifies the sequence numbers of one producer in one partition. It includes
// the principal, because a batch can be refused before it is authorized.
type sequenceKey struct {
	scope      uint64 // hash of the principal and the topic's name or ID
	partition  int32
	producerID int64
}

// span is a run of a producer's sequence numbers. They wrap around: 0 follows 2^31−1.
type span struct {
	epoch       int16
	first, last int32
}

func (s span) count() int32 { return (s.last - s.first + 1) & math.MaxInt32 }

// after reports whether s starts later than other in the same epoch. Half of all sequences count
// as later.
func (s span) after(other span) bool {
	ahead := (s.first - other.first) & math.MaxInt32
	return s.epoch == other.epoch && 0 < ahead && ahead <= math.MaxInt32/2
}

// follows reports whether s starts right after other.
func (s span) follows(other span) bool {
	return s.epoch == other.epoch && s.first == (other.last+1)&math.MaxInt32
}

// refusal is a span that was not stored. The zero value is none.
type refusal struct {
	span
	at time.Time
}

func (r refusal) exists() bool { return !r.at.IsZero() }

// tenure identifies one leadership term of a partition when several gateways are active. The
// zero value means none.
type tenure int64

func tenureOf(leaderEpoch int32) tenure { return tenure(leaderEpoch) + 1 }

// unstored tracks one producer's batches that a partition has not stored.
type unstored struct {
	// tenure, if set, began before retry was refused. While it lasts, no other gateway can store that batch.
	tenure tenure
	// retry is the lowest batch that got a retriable error.
	retry refusal
	// postponed is the highest batch that has been told to wait, since an earlier one last failed.
	postponed span
	// rejected is the latest run of transactional batches that got an error that is not retriable.
	rejected refusal
}

func (u *unstored) olderThan(age time.Duration, now time.Time) bool {
	return now.Sub(u.retry.at) > age && now.Sub(u.rejected.at) > age
}

// stored notes a stored batch. From now on the partition checks the producer's sequences.
func (u *unstored) stored(s span) {
	if s.epoch >= u.retry.epoch {
		u.retry = refusal{}
	}
	if s.epoch >= u.rejected.epoch && !u.rejected.after(s) {
		u.rejected = refusal{}
	}
}

// mustRetry notes a retriable error.
func (u *unstored) mustRetry(s span, now time.Time) {
	if !u.retry.exists() || s.epoch >= u.retry.epoch && !s.after(u.retry.span) {
		u.retry, u.postponed = refusal{s, now}, s
	} else if u.postponed.after(s) { // another gateway may have stored the lowest meanwhile
		u.postponed = s
	}
}

// postpone reports whether a batch that is out of order should wait for the retry of an earlier
// one. It does so once: a producer that repeats it without that retry has given the earlier one up.
func (u *unstored) postpone(s span) bool {
	if !u.retry.exists() || !s.after(u.postponed) {
		return false
	}
	u.postponed = s
	return true
}

// retriedElsewhere reports whether a later batch shows that another leader has stored the refused
// one. A producer that is told to wait sends its lowest batch first, so it no longer has that one.
func (u *unstored) retriedElsewhere(s span, current tenure) bool {
	return current != 0 && current != u.tenure && !s.after(u.postponed)
}

// abandoned notes that a batch will not be sent again.
func (u *unstored) abandoned(s span) {
	if s.epoch == u.retry.epoch && s.first == u.retry.first {
		u.retry = refusal{}
	}
}

// rejectedInTransaction notes that a transactional batch has failed for good.
func (u *unstored) rejectedInTransaction(s span, now time.Time) {
	if old := u.rejected; old.exists() && (s.follows(old.span) || s.after(old.span) && s.last == old.last) { // it may be noted twice
		s.first = u.rejected.first
	}
	u.rejected = refusal{s, now}
}

// refusals remembers each producer's unstored batches, until the producer expires. It is safe
// for concurrent use.
type refusals struct {
	seed       maphash.Seed
	expiration time.Duration
	capacity   int

	mu      sync.RWMutex
	entries map[sequenceKey]unstored
	counts  map[int64]int // of entries, by producer
	sweptAt time.Time
}

func newRefusals(expiration time.Duration) *refusals {
	return &refusals{
		seed: maphash.MakeSeed(), expiration: expiration, capacity: maxRefusals,
		entries: map[sequenceKey]unstored{}, counts: map[int64]int{},
	}
}

// has reports whether there is an entry for a producer, in any partition.
func (r *refusals) has(producerID int64) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.counts[producerID] > 0
}

func (r *refusals) get(key sequenceKey) unstored {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.current(key)
}

func (r *refusals) current(key sequenceKey) unstored {
	if u, found := r.entries[key]; found && !u.olderThan(r.expiration, time.Now()) {
		return u
	}
	return unstored{}
}

// update changes an entry. It reports false if the entry is new and the table is full.
func (r *refusals) update(key sequenceKey, change func(*unstored)) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	u := r.current(key)
	change(&u)
	r.remove(key)
	if !u.retry.exists() && !u.rejected.exists() {
		return true
	}
	if now := time.Now(); len(r.entries) >= r.capacity && now.Sub(r.sweptAt) >= sweepInterval {
		r.sweptAt = now
		for key, u := range r.entries {
			if u.olderThan(min(settledAfter, r.expiration), now) {
				r.remove(key)
			}
		}
	}
	if len(r.entries) >= r.capacity {
		return false
	}
	r.entries[key] = u
	r.counts[key.producerID]++
	return true
}

// remove deletes an entry, if it exists; mu is held.
func (r *refusals) remove(key sequenceKey) {
	if _, found := r.entries[key]; !found {
		return
	}
	delete(r.entries, key)
	if r.counts[key.producerID]--; r.counts[key.producerID] == 0 {
		delete(r.counts, key.producerID)
	}
}
