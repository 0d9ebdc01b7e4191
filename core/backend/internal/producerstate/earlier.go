package producerstate

import (
	"math"

	"github.com/iggykafka/gateway/core/record"
)

// A backend need not read its whole log to rebuild a table. It can read backwards from the end with AddEarlier, and
// stop as soon as NeedsEarlier says that the table suffices for the batch at hand.

// NeedsEarlier reports whether a batch that precedes all those in the table could change the
// result of Check.
func (t *Table) NeedsEarlier(b *record.Batch, now, expiration int64) bool {
	if !t.Knows(b.ProducerID, now, expiration) {
		return true
	}
	p := t.byID[b.ProducerID]
	if p.Epoch != b.ProducerEpoch || p.count == Window {
		return false
	}
	// Sequences wrap around, so half of them count as earlier.
	behind := (int64(p.window[0].First) - int64(b.BaseSequence)) & math.MaxInt32
	return 0 < behind && behind <= math.MaxInt32/2
}

// AddEarlier adds a batch that precedes all those in the table. storedAt is in Unix ms. It evicts no producer, so a
// full table takes a new producer only if that is pinned.
func (t *Table) AddEarlier(b *record.Batch, storedAt int64) {
	sent := Sent{b.BaseSequence, b.LastSequence(), b.BaseOffset}
	switch p := t.byID[b.ProducerID]; {
	case p == nil && (t.Len() < Max || t.pinned(b.ProducerID)):
		t.Put(NewProducer(b.ProducerID, b.ProducerEpoch, storedAt, sent))
	case p != nil && p.Epoch == b.ProducerEpoch && p.count < Window:
		copy(p.window[1:], p.Sent())
		p.window[0] = sent
		p.count++
	}
}
