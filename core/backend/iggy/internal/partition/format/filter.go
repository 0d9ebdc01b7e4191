package format

import (
	"context"
	"math"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/record"
)

// Filter removes records from batches: those that compaction hides, and those outside a range.
type Filter struct {
	State *cleaner.State
	// Records are kept from From up to, but excluding, Until.
	From, Until int64

	retainer record.Retainer
	memory   []byte
}

// Apply returns the batch itself if it loses no record, and one without Bytes if it loses all. A
// rebuilt batch is valid until the next call.
func (f *Filter) Apply(ctx context.Context, b record.Batch) (record.Batch, error) {
	if f.State.NextVisible(max(b.BaseOffset, f.From)) > min(b.LastOffset(), f.Until-1) {
		return record.Batch{}, nil
	}
	if f.From <= b.BaseOffset && b.LastOffset() < f.Until && f.State.Count(b.BaseOffset) == f.State.Count(b.LastOffset()+1) {
		return b, nil
	}
	hidden := f.State.Cursor(b.BaseOffset)
	kept, err := f.retainer.Select(ctx, b, math.MaxInt32, func(r *record.Record) bool {
		offset := b.BaseOffset + int64(r.OffsetDelta)
		return f.From <= offset && offset < f.Until && !hidden.Hides(offset)
	})
	if err != nil || kept == 0 {
		return record.Batch{}, undecodable(&b, err)
	}
	// librdkafka's position moves only to the offset after a record. If the batch ends there, the
	// consumer asks for the hidden offsets that follow, and gets a gap marker.
	f.retainer.Shorten = true
	if f.memory, err = f.retainer.Append(ctx, f.memory[:0], b, -1); err != nil {
		return record.Batch{}, undecodable(&b, err)
	}
	b, _, err = record.Parse(f.memory)
	return b, err
}
