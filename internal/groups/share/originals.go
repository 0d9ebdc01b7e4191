package share

import (
	"context"
	"errors"
	"math"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
)

const (
	// timestampReadBytes is the size of a read of timestamps. Failed records may be far apart, so it is small.
	timestampReadBytes = 64 << 10
	// unknownTimestamp stands for that of a record which cannot be decoded or read.
	unknownTimestamp = math.MinInt64
)

// errEnough ends the reading of a batch.
var errEnough = errors.New("no later record is needed")

func timestampOf(b record.Batch, r *record.Record) int64 {
	if b.LogAppendTime() {
		return b.MaxTimestamp
	}
	return b.BaseTimestamp + r.TimestampDelta
}

// readTimestamps returns the timestamps of the records at some ascending offsets. The map lacks those that are gone.
func readTimestamps(ctx context.Context, logs backend.Logs, id backend.Partition, offsets []int64) (map[int64]int64, error) {
	r := timestampReader{left: offsets, found: make(map[int64]int64, len(offsets))}
	for len(r.left) > 0 {
		first := r.left[0]
		data, bounds, err := logs.Read(ctx, backend.Read{Partition: id, Offset: first, MaxBytes: timestampReadBytes, AtLeastOne: true})
		outside := errors.Is(err, backend.ErrOffsetOutOfRange)
		switch {
		case outside && first < bounds.Start:
			r.passBelow(bounds.Start)
			continue
		case outside, err == nil && first >= bounds.End:
			return r.found, nil
		case err != nil:
			return nil, err
		case len(data) == 0:
			return nil, backend.ErrUnreadable
		}
		r.readBatches(ctx, data)
		r.passBelow(first + 1) // even if the data had no valid batch
	}
	return r.found, ctx.Err()
}

// timestampReader is the state of readTimestamps.
type timestampReader struct {
	left  []int64
	found map[int64]int64
}

func (r *timestampReader) passBelow(offset int64) {
	for len(r.left) > 0 && r.left[0] < offset {
		r.left = r.left[1:]
	}
}

func (r *timestampReader) needs(b record.Batch) bool {
	return len(r.left) > 0 && r.left[0] <= b.LastOffset()
}

func (r *timestampReader) readBatches(ctx context.Context, data []byte) {
	for len(data) > 0 && len(r.left) > 0 {
		b, rest, err := record.Parse(data)
		if err != nil {
			return
		}
		r.passBelow(b.BaseOffset)
		if r.needs(b) && !b.Control() {
			r.readBatch(ctx, b)
		}
		r.passBelow(b.LastOffset() + 1)
		data = rest
	}
}

func (r *timestampReader) readBatch(ctx context.Context, b record.Batch) {
	err := b.Read(ctx, maxOriginalBytes, func(rec *record.Record) error {
		offset := b.BaseOffset + int64(rec.OffsetDelta)
		r.passBelow(offset)
		if !r.needs(b) {
			return errEnough
		}
		if r.left[0] == offset {
			r.found[offset] = timestampOf(b, rec)
			r.passBelow(offset + 1)
		}
		return nil
	})
	for err != nil && r.needs(b) { // the batch has these records, but they cannot be decoded
		r.found[r.left[0]] = unknownTimestamp
		r.left = r.left[1:]
	}
}
