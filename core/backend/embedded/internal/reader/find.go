package reader

import (
	"cmp"
	"context"
	"errors"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/record"
)

// This file finds the first record at or after a timestamp, for ListOffsets. It skips segments by
// their largest timestamp, uses the sparse index to skip ahead within a segment, and then reads
// batch headers. Timestamps are in milliseconds since the Unix epoch.

// NotFound is the result of a search that no record matches.
var NotFound = backend.Found{Offset: -1, Timestamp: -1}

// FindTime returns the first record whose timestamp is at least ms.
func (r Reader) FindTime(ctx context.Context, ms int64) (backend.Found, error) {
	return r.search(func(log segment.Snapshot) (backend.Found, error) {
		return r.findTime(ctx, log, ms, func(b record.Batch) (backend.Found, bool, error) {
			delta, timestamp, ok, err := record.FindTimeFrom(b, offsetsBelow(b, log.Start), ms)
			return backend.Found{Offset: b.BaseOffset + int64(delta), Timestamp: timestamp}, ok, err
		})
	})
}

// search calls find with the log as it is at one moment. It starts over if a segment has been removed
// meanwhile, because the log start offset and the largest timestamp may have changed with it.
func (r Reader) search(find func(segment.Snapshot) (backend.Found, error)) (backend.Found, error) {
	for {
		log, err := r.Log.Snapshot(0)
		if err != nil {
			return NotFound, err
		}
		found, err := find(log)
		if !errors.Is(err, segment.ErrDeleted) {
			return found, err
		}
	}
}

// offsetsBelow returns how many of a batch's offsets are below the log start
// offset.
func offsetsBelow(b record.Batch, start int64) int32 { return int32(max(0, start-b.BaseOffset)) }

// findTime calls match for each batch whose largest timestamp is at least ms,
// beginning at the log start offset, and returns the first match.
func (r Reader) findTime(ctx context.Context, log segment.Snapshot, ms int64, match func(record.Batch) (backend.Found, bool, error)) (backend.Found, error) {
	for _, seg := range log.Segments {
		if seg.Next <= log.Start {
			continue
		}
		found, ok, err := r.findInSegment(ctx, seg, log.Start, ms, match)
		if err != nil || ok {
			return found, err
		}
	}
	return NotFound, nil
}

// findInSegment is findTime for one segment. Its boolean result says whether there was a match.
func (r Reader) findInSegment(ctx context.Context, seg segment.Segment, start, ms int64, match func(record.Batch) (backend.Found, bool, error)) (backend.Found, bool, error) {
	if seg.VisibleSize == 0 || seg.VisibleMaxTime < ms {
		return NotFound, false, nil
	}
	fromPos, err := r.startPosition(seg, ms)
	if err != nil {
		return NotFound, false, err
	}
	if start > seg.Base { // the log starts inside this segment, so skip ahead to that offset
		entry, err := r.IndexEntryAt(seg, start)
		if err != nil {
			return NotFound, false, err
		}
		fromPos = max(fromPos, entry.Pos)
	}
	for h, err := range r.headers(seg, fromPos, seg.VisibleSize) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return NotFound, false, err
		}
		if h.MaxTime < ms || h.Last < start {
			continue
		}
		found, ok, err := r.findInBatch(ctx, seg, h, match)
		if err != nil {
			return NotFound, false, err
		}
		if ok {
			return found, true, nil
		}
	}
	return NotFound, false, nil
}

// findInBatch reads a batch and passes it to match, once there is memory for each step.
func (r Reader) findInBatch(ctx context.Context, seg segment.Segment, h positionedHeader, match func(record.Batch) (backend.Found, bool, error)) (backend.Found, bool, error) {
	memory := r.Searches.Of(r.ID.Partition)
	read, err := memory.ReserveRead(ctx, h.Size)
	if err != nil {
		return NotFound, false, err
	}
	defer read.Release()
	b, err := r.batchAt(seg, h)
	if err != nil {
		return NotFound, false, err
	}
	decoder, err := memory.ReserveDecoder(ctx, b)
	if err != nil {
		return NotFound, false, err
	}
	defer decoder.Release()
	found, ok, err := match(b)
	return found, ok, r.ReadError(seg, h.pos, err)
}

// maxScanned is the size of a part of a segment, in bytes, whose index entries are scanned as fast as they are bisected.
const maxScanned = 4 << 20

// bisectIndex returns the offset at which a scan of the index for the timestamp ms begins, and a position before which
// all timestamps are smaller than ms. A full segment has 16,000 entries, and their MaxTime never decreases.
func (r Reader) bisectIndex(seg segment.Segment, ms int64) (from, pos int64, err error) {
	from = seg.Base
	for to, end := seg.Next, seg.Size; end-pos > maxScanned && to-from > 1; {
		middle := from + (to-from)/2
		e, err := r.IndexEntryAt(seg, middle)
		switch {
		case err != nil:
			return 0, 0, err
		case e.Pos > 0 && e.MaxTime >= ms: // position 0 means that there is no entry
			to, end = e.Offset, e.Pos
		default:
			from, pos = middle, max(pos, e.Pos)
		}
	}
	return from, pos, nil
}

// startPosition returns the byte position in a segment at which the search for the timestamp ms begins.
// That is the position of the last index entry before which all timestamps are smaller than ms.
func (r Reader) startPosition(seg segment.Segment, ms int64) (int64, error) {
	from, pos, err := r.bisectIndex(seg, ms)
	if err != nil {
		return 0, err
	}
	err = r.Meta.ScanRange(
		r.ID.NumberKey(schema.KeyIndex, from), r.ID.NumberKey(schema.KeyIndex, seg.Next),
		func(key, value []byte) error {
			entrySegment, e, err := schema.DecodeIndex(key, value)
			// e.MaxTime is the segment's largest timestamp before the entry's position.
			if err == nil && (e.MaxTime >= ms || entrySegment != seg.SegmentID) {
				return kv.ErrStopScan
			}
			pos = e.Pos
			return err
		})
	if errors.Is(err, kv.ErrStopScan) {
		return pos, nil
	}
	for _, e := range seg.UnsavedIndex {
		if err != nil || e.MaxTime >= ms {
			break
		}
		pos = e.Pos
	}
	return pos, err
}
