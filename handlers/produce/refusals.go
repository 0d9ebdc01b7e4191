package produce

import (
	"hash/maphash"
	"math"
	"sync"
	"time"

	"github.com/iggykafka/gateway/internal/requests"
)

// This file holds the refusals table, which remembers the batches of idempotent producers that failed. The
// handler uses it to keep a later batch from being stored before the retry of an earlier one. The comments at
// the top of order.go and copies.go explain the design. A batch that was not stored can be:
//
//   - Refused: it got a retriable error, so its producer will send it again.
//   - Postponed: it got a retriable error only because it must wait for an earlier batch that was refused.
//   - Rejected: it got a permanent error. Batches from the producer's older connections are then kept out.
//   - Skippable: it is transactional and got a permanent error, so the next transaction may skip its sequences.
//
// Despite their names, the table and the type refusal also hold permanent failures.

const (
	// maxRefusals bounds the table, at about 200 bytes for each entry.
	maxRefusals = 100_000
	// evictableAfter is the age at which an entry may be evicted from a full table. By then the
	// producer's in-flight requests have long completed, because an append takes at most
	// [maxAppendTimeout].
	evictableAfter = 10 * maxAppendTimeout
	// sweepInterval is the minimum time between two scans for entries to evict.
	sweepInterval = time.Second
)

// sequenceKey identifies the sequence numbers of one producer in one partition. It includes
// the principal, because a batch can be refused before it is authorized, and one client must not
// be able to block the producer of another.
type sequenceKey struct {
	scope      uint64 // hash of the principal and the topic's name or ID
	partition  int32
	producerID int64
}

// span is a range of a producer's sequence numbers. They wrap around: 0 follows 2^31−1.
type span struct {
	epoch       int16
	first, last int32
}

func (s span) count() int32 { return (s.last - s.first + 1) & math.MaxInt32 }

// after reports whether s starts later than other in the same epoch. Because sequences wrap around,
// "later" means ahead by less than half of the sequence space.
func (s span) after(other span) bool {
	ahead := (s.first - other.first) & math.MaxInt32
	return s.epoch == other.epoch && 0 < ahead && ahead <= math.MaxInt32/2
}

// follows reports whether s starts right after other.
func (s span) follows(other span) bool {
	return s.epoch == other.epoch && s.first == (other.last+1)&math.MaxInt32
}

// refusal is a batch's range of sequences that was not stored, and the time at which the batch
// failed, with a retriable or a permanent error. The zero value means that there is no refusal.
type refusal struct {
	span
	at time.Time
}

func (r refusal) exists() bool { return !r.at.IsZero() }

// rejection is a batch that failed permanently, and the connection on which it was sent. If several connections have
// had such a failure in one producer epoch, it is that of the newest. Newer connections have higher numbers, and 0
// means that the connection is unknown.
type rejection struct {
	refusal
	on requests.Connection
}

// rulesOut reports whether a batch of the given producer epoch must not be stored, because it comes from an older
// connection than the rejected batch did; see copies.go.
func (r rejection) rulesOut(epoch int16, on requests.Connection) bool {
	return epoch == r.epoch && 0 < on && on < r.on
}

// leaderTerm is a partition's leader epoch plus one, so that the zero value means none. It is set
// only when several gateways are active.
type leaderTerm int64

func leaderTermOf(leaderEpoch int32) leaderTerm { return leaderTerm(leaderEpoch) + 1 }

// failedBatches tracks one producer's batches that a partition has not stored.
type failedBatches struct {
	// term, if set, identifies the partition's leader epoch when firstRefused failed. As long as
	// the epoch is unchanged, no other gateway can have stored that batch.
	term leaderTerm
	// firstRefused is the lowest batch that got a retriable error. The producer must send it again
	// first.
	firstRefused refusal
	// postponed is the highest batch that got a retriable error only because it must wait until
	// firstRefused is stored. It moves back when an earlier batch fails again.
	postponed span
	// skippable covers the latest consecutive transactional batches that got a non-retriable error.
	// The producer's next transaction may skip their sequences.
	skippable refusal
	// rejected keeps out the batches of abandoned connections (copies.go).
	rejected rejection
}

func (f *failedBatches) olderThan(age time.Duration, now time.Time) bool {
	return now.Sub(f.firstRefused.at) > age && now.Sub(f.skippable.at) > age && now.Sub(f.rejected.at) > age
}

// markStored records that the batch s was stored, and clears the refusals that this makes obsolete. The
// partition now knows the producer, and checks its sequences itself.
func (f *failedBatches) markStored(s span) {
	if s.epoch >= f.firstRefused.epoch {
		f.firstRefused = refusal{}
	}
	if s.epoch >= f.skippable.epoch && !f.skippable.after(s) {
		f.skippable = refusal{}
	}
	if s.epoch > f.rejected.epoch {
		f.rejected = rejection{}
	}
}

// markRejected records that the batch s got a non-retriable error on a connection. It keeps an earlier rejection that
// has a later epoch, or the same epoch and a newer connection.
func (f *failedBatches) markRejected(s span, on requests.Connection, now time.Time) {
	isLatest := s.epoch > f.rejected.epoch || (s.epoch == f.rejected.epoch && on >= f.rejected.on)
	if on > 0 && isLatest {
		f.rejected = rejection{refusal{s, now}, on}
	}
}

// mustRetry records that the batch s got a retriable error. It becomes f.firstRefused unless an
// earlier batch, or one of a later epoch, is already waiting for its retry.
func (f *failedBatches) mustRetry(s span, now time.Time) {
	comesFirst := s.epoch >= f.firstRefused.epoch && !s.after(f.firstRefused.span)
	if !f.firstRefused.exists() || comesFirst {
		f.firstRefused, f.postponed = refusal{s, now}, s
	} else if f.postponed.after(s) {
		// Say that batch 1 was refused, 2 and 3 were postponed, and now 2 has failed again. Batch 3 has to wait once
		// more: for 2, even if another gateway has stored 1 meanwhile. But postpone accepts only the batches after
		// f.postponed, so move that back from 3 to 2.
		f.postponed = s
	}
}

// postpone reports whether the out-of-order batch s should wait for the retry of an earlier batch.
// It returns true only once for each batch. If the producer sends s again without retrying the
// earlier batch, it has given up on that one, and must get the real error.
func (f *failedBatches) postpone(s span) bool {
	if !f.firstRefused.exists() || !s.after(f.postponed) {
		return false
	}
	f.postponed = s
	return true
}

// retriedElsewhere reports whether another gateway must have stored the refused batch. That is so
// if the leadership has changed since the refusal, and s is a batch that was postponed before. A
// producer always retries its lowest batch first, so if it starts with s, the refused batch has
// been acknowledged. current is the partition's leader term now.
func (f *failedBatches) retriedElsewhere(s span, current leaderTerm) bool {
	return current != 0 && current != f.term && !s.after(f.postponed)
}

// abandon records that the batch s will not be sent again. If it is f.firstRefused, later batches
// no longer wait for it.
func (f *failedBatches) abandon(s span) {
	if s.epoch == f.firstRefused.epoch && s.first == f.firstRefused.first {
		f.firstRefused = refusal{}
	}
}

// markSkippable records that a transactional batch got a non-retriable error. If the batch
// directly follows f.skippable, or is already its last batch, that range keeps its start.
func (f *failedBatches) markSkippable(s span, now time.Time) {
	// s may already be the last batch of the range, because a result can be recorded twice: by the
	// handler, and again after middleware has run (order.observe).
	old := f.skippable
	isLastBatch := s.after(old.span) && s.last == old.last
	if old.exists() && (s.follows(old.span) || isLastBatch) {
		s.first = old.first
	}
	f.skippable = refusal{s, now}
}

// refusals remembers each producer's failed batches, for up to expiration (producer.id_expiration).
// It is safe for concurrent use.
type refusals struct {
	seed       maphash.Seed // for hashes such as sequenceKey.scope
	expiration time.Duration
	capacity   int

	mu      sync.RWMutex
	entries map[sequenceKey]failedBatches
	counts  map[int64]int // number of entries for each producer ID
	sweptAt time.Time     // time of the last scan for entries to evict
}

func newRefusals(expiration time.Duration) *refusals {
	return &refusals{
		seed: maphash.MakeSeed(), expiration: expiration, capacity: maxRefusals,
		entries: map[sequenceKey]failedBatches{}, counts: map[int64]int{},
	}
}

// has reports whether there is an entry for a producer, in any partition.
func (r *refusals) has(producerID int64) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.counts[producerID] > 0
}

func (r *refusals) get(key sequenceKey) failedBatches {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.current(key)
}

// current returns the entry for key, or the zero value if it is missing or has expired. The caller
// holds mu.
func (r *refusals) current(key sequenceKey) failedBatches {
	if f, found := r.entries[key]; found && !f.olderThan(r.expiration, time.Now()) {
		return f
	}
	return failedBatches{}
}

// update changes an entry. It reports false if the entry is new and the table is full.
func (r *refusals) update(key sequenceKey, change func(*failedBatches)) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := r.current(key)
	change(&f)
	r.remove(key)
	if !f.firstRefused.exists() && !f.skippable.exists() && !f.rejected.exists() {
		return true
	}
	if now := time.Now(); len(r.entries) >= r.capacity && now.Sub(r.sweptAt) >= sweepInterval {
		r.sweptAt = now
		for key, f := range r.entries {
			if f.olderThan(min(evictableAfter, r.expiration), now) {
				r.remove(key)
			}
		}
	}
	if len(r.entries) >= r.capacity {
		return false
	}
	r.entries[key] = f
	r.counts[key.producerID]++
	return true
}

// remove deletes an entry, if it exists; mu is held.
func (r *refusals) remove(key sequenceKey) {
	if _, found := r.entries[key]; !found {
		return
	}
	delete(r.entries, key)
	r.counts[key.producerID]--
	if r.counts[key.producerID] == 0 {
		delete(r.counts, key.producerID)
	}
}
