package txnindex

import (
	"encoding/binary"
	"iter"
	"slices"
)

// A producer without an open transaction is "finished". A partition can have too many of those to write them all into
// each checkpoint. So a backend may store each separately, whenever Index.Changed names it, and keep only some of them
// in the index. It must then Load a stored producer before any call that concerns that producer.

// AppendOpen is like AppendProducers, but leaves out the finished ones.
func (x *Index) AppendOpen(b []byte) []byte {
	for _, p := range slices.SortedFunc(slices.Values(x.open), byID) {
		b = p.appendTo(b)
	}
	return b
}

// EncodeFinished returns the encoded state of a finished producer. It returns nil if the producer is unknown, has an
// open transaction, or has never written to the log.
func (x *Index) EncodeFinished(producerID int64) []byte {
	p := x.producers[producerID]
	if p == nil || p.isOpen() || p.epoch == none {
		return nil
	}
	return p.appendTo(nil)
}

// Load adds a producer that EncodeFinished has encoded, unless the index has that producer already.
func (x *Index) Load(encoded []byte) error {
	p, ok := decodeProducer(encoded)
	if !ok || p.isOpen() {
		return errProducers
	}
	if x.producers[p.id] == nil {
		x.put(new(p))
	}
	return nil
}

// Unload drops the finished producers, apart from those that hold a guard, which is never stored.
func (x *Index) Unload() {
	all := x.producers
	x.producers = nil // a map does not shrink
	for _, p := range all {
		if p.isOpen() || p.guard.token != 0 {
			x.put(p)
		}
	}
}

// Since returns when a producer that EncodeFinished has encoded was last active, in Unix ms. The producer's expiration
// counts from that time.
func Since(encoded []byte) (int64, error) {
	p, ok := decodeProducer(encoded)
	if !ok {
		return 0, errProducers
	}
	return p.since, nil
}

// Finished yields the ID and the encoding of each finished producer in a result of AppendProducers. The encoding is
// that of EncodeFinished.
func Finished(producers []byte) iter.Seq2[int64, []byte] {
	return func(yield func(int64, []byte) bool) {
		for b := range slices.Chunk(producers, producerSize) {
			if isFinished(b) && !yield(int64(binary.BigEndian.Uint64(b)), b) {
				return
			}
		}
	}
}

// WithoutFinished returns a copy of a result of AppendProducers without the finished producers. It keeps invalid bytes,
// so that Restore rejects them.
func WithoutFinished(producers []byte) (rest []byte) {
	for b := range slices.Chunk(producers, producerSize) {
		if !isFinished(b) {
			rest = append(rest, b...)
		}
	}
	return rest
}

func isFinished(encoded []byte) bool {
	p, ok := decodeProducer(encoded)
	return ok && !p.isOpen()
}
