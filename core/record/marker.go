package record

import (
	"context"
	"encoding/binary"
	"math"
)

// Marker is the control record that ends a transaction (KIP-98).
type Marker struct {
	ProducerID       int64
	ProducerEpoch    int16
	CoordinatorEpoch int32
	// Commit is false for an abort.
	Commit bool
}

// A marker's key is a version and a type, of two bytes each. Its value is a version
// and the coordinator epoch. Later versions may add fields to both.
const (
	markerKeySize   = 4
	markerValueSize = 6
	markerBatchSize = HeaderSize + 7 + markerKeySize + markerValueSize // 7 one-byte fields

	abortType  = 0
	commitType = 1
)

// Batch returns a control batch that holds the marker, at offset 0. The timestamp is
// in ms since the epoch.
func (m Marker) Batch(timestamp int64) Batch {
	b, _, _ := Parse(m.AppendBatch(make([]byte, 0, markerBatchSize), 0, timestamp)) // it was just built
	return b
}

// AppendBatch appends to dst a control batch that holds the marker, at the given offset and timestamp.
func (m Marker) AppendBatch(dst []byte, offset, timestamp int64) []byte {
	var key [markerKeySize]byte
	if m.Commit {
		binary.BigEndian.PutUint16(key[2:], commitType)
	}
	var value [markerValueSize]byte
	binary.BigEndian.PutUint32(value[2:], uint32(m.CoordinatorEpoch))
	r := Record{Key: key[:], Value: value[:]}

	var build Builder
	build.Begin(dst, Start{BaseOffset: offset, BaseTimestamp: timestamp})
	build.Add(&r)
	out := build.Finish(-1)
	seal(out[len(dst):], Batch{ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, BaseSequence: -1}, transactionalBit|controlBit)
	return out
}

// Marker returns the marker in a control batch. ok is false for any other batch, and
// for a control batch that is empty, malformed or of another type.
func (b Batch) Marker() (m Marker, ok bool) {
	if !b.Control() || b.Count != 1 || b.Codec() != None {
		return Marker{}, false
	}
	err := b.Read(context.Background(), math.MaxInt32, func(r *Record) error {
		if len(r.Key) < markerKeySize || len(r.Value) < markerValueSize {
			return nil
		}
		kind := binary.BigEndian.Uint16(r.Key[2:])
		ok = kind == abortType || kind == commitType
		m = Marker{
			ProducerID: b.ProducerID, ProducerEpoch: b.ProducerEpoch,
			CoordinatorEpoch: int32(binary.BigEndian.Uint32(r.Value[2:])), Commit: kind == commitType,
		}
		return nil
	})
	if err != nil || !ok {
		return Marker{}, false
	}
	return m, true
}
