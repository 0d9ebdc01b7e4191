// Package producerstate tracks the idempotent producers of a partition, and applies Kafka's rules (KIP-98) to decide
// whether a batch is new, a duplicate or out of order. It keeps the last five batches of each producer, does no I/O,
// and is not safe for concurrent use.
//
// This package is for authors of a backend, which must deduplicate batches as Kafka does.
package producerstate

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
)

const (
	// Window is how many batches of a producer are remembered.
	Window = 5
	// Max is how many producers a table remembers. Beyond that, the producers that have been idle longest are
	// forgotten, as if they had expired.
	Max = 5000
)

// Sent is a batch that has been stored.
type Sent struct {
	First, Last int32 // sequence numbers
	Offset      int64 // base offset
}

// Producer is the state of one producer in a partition. A producer in a table has at least one batch.
type Producer struct {
	ID    int64
	Epoch int16
	Seen  int64 // when it last stored a batch, ms since the epoch
	// Stale is true if the producer may have stored later batches than those remembered here. Retries of the remembered
	// batches are still recognized, but its next batch may have any sequence.
	Stale bool

	count  int8
	window [Window]Sent // the latest last
}

// NewProducer returns a producer with the last batches that it stored, of which
// at most Window are kept.
func NewProducer(id int64, epoch int16, seen int64, sent ...Sent) *Producer {
	p := &Producer{ID: id, Epoch: epoch, Seen: seen}
	for _, s := range sent {
		p.push(s)
	}
	return p
}

// Sent returns the remembered batches, oldest first. The slice is not a copy.
func (p *Producer) Sent() []Sent { return p.window[:p.count] }

func (p *Producer) latest() *Sent { return &p.window[p.count-1] }

func (p *Producer) push(s Sent) {
	if p.count == Window {
		copy(p.window[:], p.window[1:])
		p.count--
	}
	p.window[p.count] = s
	p.count++
}

// check implements Table.CheckSkipping. p is nil for an unknown producer.
func (p *Producer) check(b *record.Batch, skipped int32, now, expiration int64) (offset int64, duplicate bool, err error) {
	if p == nil || now-p.Seen > expiration {
		return 0, false, nil
	}
	// Sequences wrap around: 0 follows 2^31−1.
	startsAt := func(next int64) bool {
		gap := (int64(b.BaseSequence) - next) & math.MaxInt32
		return p.Stale || gap == 0 || gap == int64(skipped)
	}
	switch {
	case b.ProducerEpoch < p.Epoch:
		return 0, false, backend.ErrInvalidProducerEpoch
	case b.ProducerEpoch > p.Epoch:
		if !startsAt(0) {
			return 0, false, backend.ErrOutOfOrderSequence
		}
		return 0, false, nil
	}
	for _, s := range p.Sent() {
		if s.First == b.BaseSequence && s.Last == b.LastSequence() {
			return s.Offset, true, nil
		}
	}
	if !startsAt(int64(p.latest().Last) + 1) {
		return 0, false, backend.ErrOutOfOrderSequence
	}
	return 0, false, nil
}

// add records a stored batch. It returns false if the producer has that batch or a later one already.
func (p *Producer) add(b *record.Batch, now, expiration int64) bool {
	switch {
	case p.count == 0:
		p.Epoch = b.ProducerEpoch
	case p.latest().Offset >= b.BaseOffset:
		return false
	case b.ProducerEpoch != p.Epoch || now-p.Seen > expiration:
		p.Epoch, p.count = b.ProducerEpoch, 0
	}
	p.push(Sent{b.BaseSequence, b.LastSequence(), b.BaseOffset})
	p.Seen, p.Stale = now, false
	return true
}

// Table holds the producers of one partition. The zero value has none.
type Table struct {
	byID map[int64]*Producer
	// Changed is called for each producer that gains or loses a batch, and Forgot for each that is removed from the
	// table. Either may be nil.
	Changed, Forgot func(id int64)
	// Pinned, unless nil, reports whether a producer has an open transaction. Such a
	// producer neither expires nor is evicted.
	Pinned func(id int64) bool
}

func (t *Table) pinned(id int64) bool { return t.Pinned != nil && t.Pinned(id) }

// expiration returns how long a producer may be idle: for ever if it is pinned, and otherwise the usual time.
func (t *Table) expiration(id, usual int64) int64 {
	if t.pinned(id) {
		return math.MaxInt64
	}
	return usual
}

func (t *Table) expired(p *Producer, now, expiration int64) bool {
	return now-p.Seen > expiration && !t.pinned(p.ID)
}

// Knows reports whether Check verifies a producer's sequence. An unknown, stale or
// expired producer may start at any sequence.
func (t *Table) Knows(id, now, expiration int64) bool {
	p := t.byID[id]
	return p != nil && !p.Stale && !t.expired(p, now, expiration)
}

// Len returns the number of producers.
func (t *Table) Len() int { return len(t.byID) }

// Get returns a producer, or nil.
func (t *Table) Get(id int64) *Producer { return t.byID[id] }

// Put adds or replaces a producer, without calling Changed. It ignores a producer without batches.
func (t *Table) Put(p *Producer) {
	if p.count == 0 {
		return
	}
	if t.byID == nil {
		t.byID = map[int64]*Producer{}
	}
	t.byID[p.ID] = p
}

// Check decides whether a batch of an idempotent producer may be appended. For a duplicate, it returns the offset of
// the original. It returns backend.ErrOutOfOrderSequence or backend.ErrInvalidProducerEpoch for a batch that must be
// refused. now is in Unix ms, and expiration in ms.
func (t *Table) Check(b *record.Batch, now, expiration int64) (offset int64, duplicate bool, err error) {
	return t.CheckSkipping(b, 0, now, expiration)
}

// CheckSkipping is Check for a batch that may skip some sequences; see backend.Guard.Skipped.
func (t *Table) CheckSkipping(b *record.Batch, skipped int32, now, expiration int64) (offset int64, duplicate bool, err error) {
	return t.byID[b.ProducerID].check(b, skipped, now, t.expiration(b.ProducerID, expiration))
}

// Add records a batch that has been stored. It ignores a batch that it has seen, so a log may be replayed again. It
// also ignores markers, which have no sequence.
func (t *Table) Add(b *record.Batch, now, expiration int64) {
	if b.Control() {
		return
	}
	p := t.byID[b.ProducerID]
	if p == nil {
		t.room()
		p = &Producer{ID: b.ProducerID}
	}
	if p.add(b, now, t.expiration(p.ID, expiration)) {
		t.Put(p)
		t.changed(p.ID)
	}
}

// Cut forgets the batches at or after the offset end, because the log has been truncated there.
func (t *Table) Cut(end int64) {
	for _, p := range t.byID {
		n := p.count
		for p.count > 0 && p.latest().Offset >= end {
			p.count--
		}
		switch {
		case p.count == 0:
			t.forget(p.ID)
		case p.count < n:
			t.changed(p.ID)
		}
	}
}

// Expire forgets producers that were idle too long.
func (t *Table) Expire(now, expiration int64) {
	for _, p := range t.byID {
		if t.expired(p, now, expiration) {
			t.forget(p.ID)
		}
	}
}

// room makes room for a new producer if the table is full. It evicts the tenth of the unpinned producers that has been
// idle longest, so that it need not sort them for every new one.
func (t *Table) room() {
	if len(t.byID) < Max {
		return
	}
	idle := slices.DeleteFunc(slices.Collect(maps.Values(t.byID)), func(p *Producer) bool { return t.pinned(p.ID) })
	slices.SortFunc(idle, func(a, b *Producer) int { return cmp.Compare(a.Seen, b.Seen) })
	for _, p := range idle[:min(len(idle)/10+1, len(idle))] {
		t.forget(p.ID)
	}
}

func (t *Table) changed(id int64) {
	if t.Changed != nil {
		t.Changed(id)
	}
}

func (t *Table) forget(id int64) {
	delete(t.byID, id)
	if t.Forgot != nil {
		t.Forgot(id)
	}
}
