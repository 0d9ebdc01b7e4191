package format

import (
	"context"
	"errors"
	"math"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/storage/batchformat"
	"github.com/iggykafka/gateway/internal/util/workmem"
)

const (
	// maxFilterBytes bounds the memory of the compressed batches that are being rebuilt. One batch may exceed it.
	maxFilterBytes = 128 << 20
	// The size of a batch's decompressed records is not known in advance. The first attempt reserves memory for
	// usualFilteredBytes, which clients do not exceed by default. Each further attempt allows filterGrowth times as
	// much.
	usualFilteredBytes = 1 << 20
	filterGrowth       = 8
)

// FilterMemory is a partition's access to the memory that all filters share.
type FilterMemory struct {
	pool *workmem.Pool[backend.Partition]
	id   backend.Partition
}

// Filter removes records from batches: those that compaction hides, and those outside a range of offsets. A batch in
// Iggy cannot be changed, so that happens whenever it is read. A Filter is not safe for concurrent use.
type Filter struct {
	Memory FilterMemory
	State  *cleaner.State
	// Records are kept from From up to, but excluding, Until.
	From, Until int64

	retainer record.Retainer
	rebuilt  []byte
}

// Apply returns b without the removed records. If none is removed, that is b itself, and if all are, it is a batch
// whose Bytes are nil. Any other result is valid only until the next call.
func (f *Filter) Apply(ctx context.Context, b record.Batch) (record.Batch, error) {
	keepsNone := f.State.NextVisible(max(b.BaseOffset, f.From)) > min(b.LastOffset(), f.Until-1)
	if keepsNone {
		return record.Batch{}, nil
	}
	inRange := f.From <= b.BaseOffset && b.LastOffset() < f.Until
	keepsAll := inRange && f.State.Count(b.BaseOffset) == f.State.Count(b.LastOffset()+1) // no offset of b is hidden
	if keepsAll {
		return b, nil
	}
	if b.Codec() == record.None {
		return f.rebuild(ctx, b, math.MaxInt32)
	}
	return f.rebuildCompressed(ctx, b)
}

// rebuildCompressed is like rebuild, but first reserves the memory for decompressing and compressing the batch.
func (f *Filter) rebuildCompressed(ctx context.Context, b record.Batch) (record.Batch, error) {
	attempts := workmem.Attempts{
		First: usualFilteredBytes, Last: math.MaxInt32, Factor: filterGrowth,
		Fixed: b.DecoderMemory() + batchformat.EncoderBytes,
		// The buffer of the kept records grows by doubling, so it can take twice the limit. The record that is being
		// decoded can take the limit once more.
		Copies:   3,
		TooSmall: func(err error) bool { return errors.Is(err, record.ErrTooLong) },
	}
	var rebuilt record.Batch
	claim, err := f.Memory.pool.Attempt(ctx, f.Memory.id, attempts, func(size int64) (err error) {
		rebuilt, err = f.rebuild(ctx, b, int(size))
		if size > usualFilteredBytes { // the reservation ends, so large buffers must not be kept
			f.retainer = record.Retainer{}
		}
		return err
	})
	claim.Release()
	return rebuilt, err
}

// rebuild returns a batch with the records that stay. It fails if all records together exceed limit bytes.
func (f *Filter) rebuild(ctx context.Context, b record.Batch, limit int) (record.Batch, error) {
	hidden := f.State.Cursor(b.BaseOffset)
	kept, err := f.retainer.Select(ctx, b, limit, func(r *record.Record) bool {
		offset := b.BaseOffset + int64(r.OffsetDelta)
		return f.From <= offset && offset < f.Until && !hidden.Hides(offset)
	})
	if err != nil || kept == 0 {
		return record.Batch{}, undecodable(&b, err)
	}
	// Let the batch end at its last kept record. Say that it had the offsets 10 to 19, and 15 to 19 are hidden.
	// librdkafka advances only to the offset after a record, 15, and would fetch a batch that still covered 15 again and
	// again. With the shorter batch, its fetch of 15 gets what follows, or a batch without records that covers the gap.
	f.retainer.Shorten = true
	const sameDeleteHorizon = -1
	f.rebuilt, err = f.retainer.Append(ctx, f.rebuilt[:0], b, sameDeleteHorizon)
	if err != nil {
		return record.Batch{}, undecodable(&b, err)
	}
	b, _, err = record.Parse(f.rebuilt)
	return b, err
}
