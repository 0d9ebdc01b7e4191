package record

import (
	"context"
	"math"
)

// FindTime returns the offset delta and the timestamp of the first record whose
// timestamp is at least the given ms since the epoch; ok is false when there is
// none. Where the records have the time of their append, it is the first
// record or none. ErrInvalid when the records do not decode.
func FindTime(b Batch, ms int64) (offsetDelta int32, timestamp int64, ok bool, err error) {
	return FindTimeFrom(b, 0, ms)
}

// MaxTime returns the largest timestamp of the batch and the offset delta of
// the first record that has it. ErrInvalid when the records do not decode.
func MaxTime(b Batch) (offsetDelta int32, timestamp int64, err error) {
	offsetDelta, timestamp, ok, err := FindTime(b, b.MaxTimestamp)
	if err == nil && !ok {
		// No record has the time that the header claims.
		return 0, b.MaxTimestamp, nil
	}
	return offsetDelta, timestamp, err
}

// FindTimeFrom is FindTime for the records at an offset delta or above: those
// below it have been deleted.
func FindTimeFrom(b Batch, from int32, ms int64) (offsetDelta int32, timestamp int64, ok bool, err error) {
	if b.MaxTimestamp < ms {
		return 0, 0, false, nil
	}
	if from <= 0 && b.LogAppendTime() && b.Count > b.LastOffsetDelta {
		return 0, b.MaxTimestamp, true, nil // compaction has not taken the first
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

// MaxTimeFrom is MaxTime for the records at an offset delta or above; ok is false
// when there are none.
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

// eachFrom calls visit with the offset deltas and timestamps of the records at an
// offset delta or above, until it wants no more.
func (b Batch) eachFrom(from int32, visit func(delta int32, at int64) (more bool)) error {
	return b.ReadTimes(context.Background(), func(delta int32, at int64) bool {
		return from > 0 && delta < from || visit(delta, at)
	})
}

// ReadTimes calls visit with each record's offset delta and timestamp, until it wants no more. Unlike
// [Batch.Read], it needs only DecoderMemory, however large the records are. It has the same errors.
func (b Batch) ReadTimes(ctx context.Context, visit func(offsetDelta int32, ms int64) (more bool)) error {
	return b.walk(ctx, math.MaxInt32, func(_ int32, f fields) (bool, error) {
		at := b.BaseTimestamp + f.timestampDelta
		if b.LogAppendTime() {
			at = b.MaxTimestamp
		}
		return visit(f.offsetDelta, at), nil
	})
}
