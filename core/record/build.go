package record

import (
	"encoding/binary"
	"math"
	"slices"
)

// Start is what a Builder begins a batch with.
type Start struct {
	BaseOffset    int64
	BaseTimestamp int64 // ms since the epoch
	// Codec compresses the records, unless that makes them larger: then the
	// batch is not compressed.
	Codec Codec
	// LogAppendTime says that all records have the time of their append: the
	// largest that they are given.
	LogAppendTime bool
	// Transactional makes it a transactional batch with the following fields, which are
	// ignored otherwise.
	Transactional bool
	ProducerID    int64
	ProducerEpoch int16
	BaseSequence  int32
}

// Builder writes batches of magic 2 and of leader epoch 0. Only transactional ones
// have a producer. It keeps memory for compressed batches from one to the next. The
// zero value is ready; one goroutine at a time may use it.
type Builder struct {
	start Start
	out   []byte // the caller's, and what has been built
	at    int    // where the batch begins in out
	plain []byte // the records of a compressed batch
	count int32
	last  int32 // offset delta
	max   int64 // timestamp
}

// Begin begins a batch behind dst. The bytes are the Builder's until Finish.
func (b *Builder) Begin(dst []byte, s Start) {
	b.start, b.at, b.count, b.last, b.max = s, len(dst), 0, 0, math.MinInt64
	b.out = append(dst, make([]byte, HeaderSize)...)
	if cap(b.plain) > keptPlain {
		b.plain = nil
	}
	b.plain = b.plain[:0]
}

// keptPlain is the largest buffer for a batch to be compressed that waits for
// the next one.
const keptPlain = 4 << 20

// Size returns how long the batch is so far, before compression; Finish never
// makes it longer.
func (b *Builder) Size() int { return len(b.out) - b.at + len(b.plain) }

// Count returns how many records the batch has so far.
func (b *Builder) Count() int { return int(b.count) }

// Add appends a record. Its deltas count from those of Start; offset deltas
// ascend and may leave gaps.
func (b *Builder) Add(r *Record) { b.AddWithin(r, math.MaxInt) }

// AddWithin is Add, unless Size would then exceed limit. It reports whether it added the record.
func (b *Builder) AddWithin(r *Record, limit int) bool {
	body := bodySize(r)
	size := varintSize(int64(body)) + body
	if b.Size()+size > limit {
		return false
	}
	dst := &b.out
	if b.start.Codec != None {
		dst = &b.plain
	}
	at := len(*dst)
	if cap(*dst)-at < size {
		*dst = slices.Grow(*dst, size)
	}
	*dst = (*dst)[:at+size]
	putRecord((*dst)[at:], r, body)
	b.count++
	b.last = r.OffsetDelta
	b.max = max(b.max, b.start.BaseTimestamp+r.TimestampDelta)
	return true
}

// RecordSize returns by how much Add makes a batch longer.
func RecordSize(r *Record) int {
	n := bodySize(r)
	return varintSize(int64(n)) + n
}

func bodySize(r *Record) int {
	return 1 + varintSize(r.TimestampDelta) + varintSize(int64(r.OffsetDelta)) + fieldSize(r.Key) + fieldSize(r.Value) +
		varintSize(int64(r.Headers.left)) + len(r.Headers.raw)
}

// varintSize returns the length of a zigzag varint.
func varintSize(v int64) int {
	// Most are short, and then this is faster than counting bits.
	n := 1
	for u := uint64(v<<1) ^ uint64(v>>63); u >= 0x80; u >>= 7 {
		n++
	}
	return n
}

// putRecord writes a record into out, which has exactly its size.
func putRecord(out []byte, r *Record, body int) {
	at := putVarint(out, 0, int64(body))
	out[at] = 0 // attributes
	at = putVarint(out, at+1, r.TimestampDelta)
	at = putVarint(out, at, int64(r.OffsetDelta))
	at = putVarint(out, at, fieldLength(r.Key))
	if len(r.Key) > 0 {
		at += copy(out[at:], r.Key)
	}
	at = putVarint(out, at, fieldLength(r.Value))
	at += copy(out[at:], r.Value)
	if at = putVarint(out, at, int64(r.Headers.left)); at < len(out) {
		copy(out[at:], r.Headers.raw)
	}
}

// putVarint writes a zigzag varint at out[at], and returns the position after it.
func putVarint(out []byte, at int, v int64) int {
	u := uint64(v<<1) ^ uint64(v>>63)
	for ; u >= 0x80; u >>= 7 {
		out[at] = byte(u) | 0x80
		at++
	}
	out[at] = byte(u)
	return at + 1
}

// fieldLength returns the length that precedes a field, which is −1 for null.
func fieldLength(field []byte) int64 {
	if field == nil {
		return -1
	}
	return int64(len(field))
}

// Finish ends the batch and returns what Begin got with the batch behind it.
// lastDelta is the offset delta that the batch ends with, the last record's or
// above it when a gap follows; −1 stands for the last record's.
func (b *Builder) Finish(lastDelta int32) []byte {
	attributes := b.attributes()
	if b.start.Codec != None {
		var ok bool
		if b.out, ok = b.start.Codec.appendCompressed(b.out, b.plain); !ok {
			attributes &^= codecMask
		}
	}
	h := b.out[b.at:]
	if b.count == 0 {
		b.max = b.start.BaseTimestamp
	}
	binary.BigEndian.PutUint64(h, uint64(b.start.BaseOffset))
	binary.BigEndian.PutUint32(h[atLength:], uint32(len(h)-lengthOverhead))
	h[atMagic] = 2
	binary.BigEndian.PutUint32(h[atLastDelta:], uint32(max(b.last, lastDelta)))
	binary.BigEndian.PutUint64(h[atBaseTimestamp:], uint64(b.start.BaseTimestamp))
	binary.BigEndian.PutUint64(h[atMaxTimestamp:], uint64(b.max))
	binary.BigEndian.PutUint32(h[atCount:], uint32(b.count))
	from := Batch{ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1}
	if s := &b.start; s.Transactional {
		from = Batch{ProducerID: s.ProducerID, ProducerEpoch: s.ProducerEpoch, BaseSequence: s.BaseSequence}
		attributes |= transactionalBit
	}
	seal(h, from, attributes)
	out := b.out
	b.out = nil
	return out
}

func (b *Builder) attributes() int16 {
	a := int16(b.start.Codec) & codecMask
	if b.start.LogAppendTime {
		a |= logAppendTimeBit
	}
	return a
}
