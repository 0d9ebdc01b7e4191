package record

import (
	"context"
	"math"
)

// FindTime returns the offset delta and the timestamp of the first record in b whose timestamp is at least ms.
// ok is false if there is none. In a LogAppendTime batch, every record has the timestamp MaxTimestamp. It
// returns [ErrInvalid] if the records cannot be decoded.
func FindTime(b Batch, ms int64) (offsetDelta int32, timestamp int64, ok bool, err error) {
	return FindTimeFrom(b, 0, ms)
}

// MaxTime returns the largest timestamp in b, and the offset delta of the first record that has it. It relies
// on the header's MaxTimestamp: if no record reaches that, it returns it with the delta 0. It returns
// [ErrInvalid] if the records cannot be decoded.
func MaxTime(b Batch) (offsetDelta int32, timestamp int64, err error) {
	offsetDelta, timestamp, ok, err := FindTime(b, b.MaxTimestamp)
	if err == nil && !ok {
		// No record has the time that the header claims.
		return 0, b.MaxTimestamp, nil
	}
	return offsetDelta, timestamp, err
}

// FindTimeFrom is like [FindTime], but ignores the records whose offset delta is below from. Use it if the log
// starts inside the batch, as it can after DeleteRecords.
func FindTimeFrom(b Batch, from int32, ms int64) (offsetDelta int32, timestamp int64, ok bool, err error) {
	if b.MaxTimestamp < ms {
		return 0, 0, false, nil
	}
	if from <= 0 && b.LogAppendTime() && b.Count > b.LastOffsetDelta {
		return 0, b.MaxTimestamp, true, nil // no record was compacted away, so the first has delta 0
	}
	err = b.eachFrom(from, func(delta int32, at int64) (more bool) {
		offsetDelta, timestamp, ok = delta, at, at >= ms
		return !ok
	})
	if err != nil || !ok {
		return 0, 0, false, err
	}
	return offsetDelta, timestamp, true, nil
}

// MaxTimeFrom is like [MaxTime], but ignores the records whose offset delta is below from, and does not rely
// on the header. ok is false if no record remains.
func MaxTimeFrom(b Batch, from int32) (offsetDelta int32, timestamp int64, ok bool, err error) {
	err = b.eachFrom(from, func(delta int32, at int64) (more bool) {
		if !ok || at > timestamp {
			offsetDelta, timestamp, ok = delta, at, true
		}
		return true
	})
	if err != nil {
		return 0, 0, false, err
	}
	return offsetDelta, timestamp, ok, nil
}

// eachFrom is ReadTimes for the records whose offset delta is at least from.
func (b Batch) eachFrom(from int32, visit func(delta int32, at int64) (more bool)) error {
	return b.ReadTimes(context.Background(), func(delta int32, at int64) bool {
		return from > 0 && delta < from || visit(delta, at)
	})
}

// ReadTimes calls visit with each record's offset delta and timestamp, until visit returns false. Unlike
// [Batch.Read], it needs only [Batch.DecoderMemory], however large the records are. It returns [ErrInvalid] if
// they cannot be decoded, or the error of ctx.
func (b Batch) ReadTimes(ctx context.Context, visit func(offsetDelta int32, ms int64) (more bool)) error {
	return b.walk(ctx, math.MaxInt32, func(_ int32, f fields) (bool, error) {
		at := b.BaseTimestamp + f.timestampDelta
		if b.LogAppendTime() {
			at = b.MaxTimestamp
		}
		return visit(f.offsetDelta, at), nil
	})
}
