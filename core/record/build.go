package record

import (
	"encoding/binary"
	"math"
	"slices"
)

// Start holds the header fields of a new batch, for [Builder.Begin].
type Start struct {
	BaseOffset    int64
	BaseTimestamp int64 // ms since the epoch
	// Codec compresses the records. If that does not make them smaller, the batch is left uncompressed.
	Codec Codec
	// LogAppendTime sets the timestamp type to LogAppendTime. Consumers then see the largest timestamp of the
	// added records as that of each.
	LogAppendTime bool
	// Transactional marks the batch as part of a transaction. The three fields below are ignored without it.
	Transactional bool
	ProducerID    int64
	ProducerEpoch int16
	BaseSequence  int32
}

// Builder encodes record batches of magic 2. For each batch, call [Builder.Begin], then [Builder.Add] for each
// record, and then [Builder.Finish]. The batches have leader epoch 0, and only transactional ones have a
// producer ID.
//
// The zero value is ready to use. A Builder reuses its buffer for compression, and is not safe for concurrent
// use.
type Builder struct {
	start Start
	out   []byte // the dst of Begin, followed by the batch so far
	at    int    // where the batch begins in out
	plain []byte // the records of a compressed batch
	count int32
	last  int32 // offset delta
	max   int64 // timestamp
}

// Begin starts a new batch, which will be appended to dst. The caller must not use dst until Finish has
// returned it.
func (b *Builder) Begin(dst []byte, s Start) {
	b.start, b.at, b.count, b.last, b.max = s, len(dst), 0, 0, math.MinInt64
	b.out = append(dst, make([]byte, HeaderSize)...)
	if cap(b.plain) > keptPlain {
		b.plain = nil
	}
	b.plain = b.plain[:0]
}

// keptPlain is the capacity of the largest buffer that is kept for the next batch.
const keptPlain = 4 << 20

// Size returns the current size of the batch in bytes, with its header and before compression. The finished
// batch is never larger.
func (b *Builder) Size() int { return len(b.out) - b.at + len(b.plain) }

// Count returns how many records the batch has so far.
func (b *Builder) Count() int { return int(b.count) }

// Add copies a record into the batch. Its deltas are relative to the BaseOffset and BaseTimestamp of [Start].
// Offset deltas must ascend, and may leave gaps.
func (b *Builder) Add(r *Record) { b.AddWithin(r, math.MaxInt) }

// AddWithin is like Add, but adds nothing if Size would then exceed limit. It reports whether it added the
// record.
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

// RecordSize returns the encoded size of a record in bytes, before compression. [Builder.Add] increases
// [Builder.Size] by that much.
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

// Finish compresses the records, completes the header, and returns the dst of Begin with the batch appended.
//
// Pass -1 as lastDelta to end the batch at its last record. A larger offset delta than that record's makes the
// batch also cover the offsets up to it, as a compacted batch does.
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
