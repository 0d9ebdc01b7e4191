package record

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
)

// horizonBit in the attributes says that the base timestamp is the batch's delete horizon (KIP-534). The records'
// timestamp deltas are still relative to that base timestamp.
const horizonBit int16 = 0x40

// DeleteHorizon returns the time from which log compaction may remove the batch's tombstones (KIP-534), in ms
// since the epoch. ok is false if the batch has no delete horizon.
func (b Batch) DeleteHorizon() (ms int64, ok bool) {
	return b.BaseTimestamp, b.Attributes&horizonBit != 0
}

// Retainer copies a batch without some of its records, as log compaction does. First [Retainer.Select] decides
// which records to keep, and then [Retainer.Append] writes the new batch. A caller can skip Append if Select
// has kept them all.
//
// The zero value is ready to use. A Retainer reuses its buffers, and is not safe for concurrent use.
type Retainer struct {
	// Shorten makes a new batch end with its last record, instead of spanning the old offsets.
	// Its last sequence number changes too, so it is for readers and not for the log.
	Shorten bool

	build Builder
	kept  []bool // Select's decision for each record
	count int    // the number of kept records
}

// Select calls keep for each record of b, remembers the results for Append, and returns the number of kept
// records. If the decompressed records exceed limit bytes in total, it returns an error that matches both
// [ErrInvalid] and [ErrTooLong]. Its other errors are those of [Batch.Read].
func (t *Retainer) Select(ctx context.Context, b Batch, limit int, keep func(*Record) bool) (int, error) {
	t.kept, t.count = t.kept[:0], 0
	total := 0
	err := b.Read(ctx, int32(min(limit, math.MaxInt32)), func(r *Record) error {
		total += RecordSize(r)
		if total > limit {
			return oversized{fmt.Errorf("%w: records of more than %d bytes", ErrInvalid, limit)}
		}
		stays := keep(r)
		t.kept = append(t.kept, stays)
		if stays {
			t.count++
		}
		return nil
	})
	return t.count, err
}

// Append appends to dst a copy of b that has only the records that Select has kept. b must be the batch of the
// latest successful Select. As with Kafka's log cleaner, the copy covers the same offsets, and has the same
// producer, base sequence and timestamp type. It has the same codec, unless compression does not make it
// smaller. The records keep their offsets and timestamps.
//
// horizon becomes the copy's [Batch.DeleteHorizon], in ms since the epoch. A negative value keeps that of b.
// If no record was kept, the result is that of [AppendEmpty].
func (t *Retainer) Append(ctx context.Context, dst []byte, b Batch, horizon int64) ([]byte, error) {
	if t.count == 0 {
		return AppendEmpty(dst, b), nil
	}
	attributes := b.Attributes
	start := Start{BaseOffset: b.BaseOffset, BaseTimestamp: b.BaseTimestamp, Codec: b.Codec()}
	if horizon >= 0 {
		start.BaseTimestamp = horizon
		attributes |= horizonBit
	}
	t.build.Begin(dst, start)
	shift, i, lastDelta := b.BaseTimestamp-start.BaseTimestamp, 0, b.LastOffsetDelta
	// Select has already applied the size limit.
	err := b.Read(ctx, math.MaxInt32, func(r *Record) error {
		if t.kept[i] {
			r.TimestampDelta += shift
			t.build.Add(r)
			if t.Shorten {
				lastDelta = r.OffsetDelta
			}
		}
		i++
		return nil
	})
	if err != nil {
		return dst, err
	}
	out := t.build.Finish(lastDelta)
	sealRebuilt(out[len(dst):], b, attributes)
	return out, nil
}

// sealRebuilt is like seal, for a batch h that was built from the records of from. h keeps its own codec, which is
// None if compression did not pay off.
func sealRebuilt(h []byte, from Batch, attributes int16) {
	if from.LogAppendTime() {
		binary.BigEndian.PutUint64(h[atMaxTimestamp:], uint64(from.MaxTimestamp))
	}
	seal(h, from, attributes&^codecMask|int16(binary.BigEndian.Uint16(h[atAttributes:]))&codecMask)
}

// AppendEmpty appends to dst a batch without records that takes the place of b. It has b's offsets, so that a
// consumer continues after them, and b's producer and sequence numbers, so that the producer's state is not
// lost. It also keeps MaxTimestamp, but has no codec and no delete horizon.
func AppendEmpty(dst []byte, b Batch) []byte {
	at := len(dst)
	dst = append(dst, make([]byte, HeaderSize)...)
	h := dst[at:]
	binary.BigEndian.PutUint64(h, uint64(b.BaseOffset))
	binary.BigEndian.PutUint32(h[atLength:], HeaderSize-lengthOverhead)
	h[atMagic] = 2
	binary.BigEndian.PutUint32(h[atLastDelta:], uint32(b.LastOffsetDelta))
	binary.BigEndian.PutUint64(h[atBaseTimestamp:], math.MaxUint64) // −1
	binary.BigEndian.PutUint64(h[atMaxTimestamp:], uint64(b.MaxTimestamp))
	seal(h, b, b.Attributes&^(codecMask|horizonBit))
	return dst
}

// seal writes the attributes, and the leader epoch and producer fields of from, into the encoded batch h. It
// then updates the CRC.
func seal(h []byte, from Batch, attributes int16) {
	binary.BigEndian.PutUint32(h[atLeaderEpoch:], uint32(from.LeaderEpoch))
	binary.BigEndian.PutUint16(h[atAttributes:], uint16(attributes))
	binary.BigEndian.PutUint64(h[atProducerID:], uint64(from.ProducerID))
	binary.BigEndian.PutUint16(h[atProducerEpoch:], uint16(from.ProducerEpoch))
	binary.BigEndian.PutUint32(h[atBaseSequence:], uint32(from.BaseSequence))
	binary.BigEndian.PutUint32(h[atCRC:], checksum(h))
}
