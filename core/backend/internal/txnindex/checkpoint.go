package txnindex

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
)

// A checkpoint has two parts, which a backend stores in one step. The producers are one
// value that is replaced each time. The aborted transactions can be many, so each is
// stored by itself, under its first offset.

// producerSize is the length of an encoded producer: its id, epoch, coordinator epoch,
// first offset and time, all big-endian.
const producerSize = 8 + 2 + 4 + 8 + 8

// doubtEpoch is stored in place of the coordinator epoch of a transaction in doubt.
const doubtEpoch = -2

var errProducers = errors.New("invalid transactional producer state")

// AppendProducers appends the encoded producers to b. The backend adds a version marker.
func (x *Index) AppendProducers(b []byte) []byte {
	for _, p := range x.logged() {
		b = p.appendTo(b)
	}
	return b
}

func (p *producer) appendTo(b []byte) []byte {
	coordinatorEpoch := p.coordinatorEpoch
	if p.inDoubt() {
		coordinatorEpoch = doubtEpoch
	}
	b = binary.BigEndian.AppendUint64(b, uint64(p.id))
	b = binary.BigEndian.AppendUint16(b, uint16(p.epoch))
	b = binary.BigEndian.AppendUint32(b, uint32(coordinatorEpoch))
	b = binary.BigEndian.AppendUint64(b, uint64(p.first))
	return binary.BigEndian.AppendUint64(b, uint64(p.since))
}

// decodeProducer is the reverse of appendTo; ok is false for invalid bytes.
func decodeProducer(b []byte) (p producer, ok bool) {
	if len(b) != producerSize {
		return p, false
	}
	p = producer{
		id:               int64(binary.BigEndian.Uint64(b)),
		epoch:            int16(binary.BigEndian.Uint16(b[8:])),
		coordinatorEpoch: int32(binary.BigEndian.Uint32(b[10:])),
		first:            int64(binary.BigEndian.Uint64(b[14:])),
		since:            int64(binary.BigEndian.Uint64(b[22:])),
	}
	if p.coordinatorEpoch == doubtEpoch && p.isOpen() {
		p.coordinatorEpoch, p.doubtBefore = none, math.MaxInt64
	}
	return p, p.id >= 0 && p.epoch >= 0 && p.first >= none
}

// TakeChanges returns the aborted transactions to store and the first offsets of those to
// delete, since the last call. The LastStable fields need not be stored.
func (x *Index) TakeChanges() (added []backend.AbortedTransaction, removed []int64) {
	for first, a := range x.changed {
		if a != nil {
			added = append(added, *a)
		} else {
			removed = append(removed, first)
		}
	}
	x.changed = nil
	return added, removed
}

// Restore returns the index of a checkpoint. It takes ownership of aborted.
func Restore(producers []byte, aborted []backend.AbortedTransaction) (Index, error) {
	x := Index{producers: make(map[int64]*producer, len(producers)/producerSize)}
	previous := int64(none)
	for b := range slices.Chunk(producers, producerSize) {
		p, ok := decodeProducer(b)
		if !ok || p.id <= previous {
			return Index{}, errProducers
		}
		x.put(&p)
		previous = p.id
		if p.isOpen() {
			x.open = append(x.open, &p)
		}
	}
	slices.SortFunc(x.open, func(a, b *producer) int { return cmp.Compare(a.first, b.first) })
	x.setAborted(aborted)
	return x, nil
}
