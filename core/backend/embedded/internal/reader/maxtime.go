package reader

import (
	"cmp"
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/record"
)

// This file finds the record with the largest timestamp, for ListOffsets with MAX_TIMESTAMP
// (KIP-734). Each segment knows its largest timestamp. DeleteRecords can move the log start offset
// into the middle of a segment or batch, however, and the deleted records must not count. That one
// segment may therefore have to be read.

// FindMaxTime returns the first record with the largest timestamp.
func (r Reader) FindMaxTime(ctx context.Context) (backend.Found, error) {
	return r.search(func(log segment.Snapshot) (backend.Found, error) { return r.findMaxTime(ctx, log) })
}

func (r Reader) findMaxTime(ctx context.Context, log segment.Snapshot) (backend.Found, error) {
	latest, err := r.maxTimestamp(ctx, log)
	if err != nil {
		return NotFound, err
	}
	// findTime passes each batch that reaches this timestamp to the callback, until the callback
	// reports a match. The first batch matches, unless its records with the timestamp were deleted
	// or compacted away.
	return r.findTime(ctx, log, latest, func(b record.Batch) (backend.Found, bool, error) {
		if deletedOffsets := offsetsBelow(b, log.Start); deletedOffsets > 0 {
			delta, timestamp, ok, err := record.MaxTimeFrom(b, deletedOffsets)
			return backend.Found{Offset: b.BaseOffset + int64(delta), Timestamp: timestamp}, ok && timestamp >= latest, err
		}
		delta, timestamp, err := record.MaxTime(b)
		return backend.Found{Offset: b.BaseOffset + int64(delta), Timestamp: timestamp}, b.Count > 0, err
	})
}

// maxTimestamp returns the largest timestamp at or after the log start offset.
func (r Reader) maxTimestamp(ctx context.Context, log segment.Snapshot) (int64, error) {
	latest := int64(-1)
	for _, g := range log.Segments {
		switch {
		case g.Next <= log.Start:
		case g.Base < log.Start:
			inRest, err := r.maxTimestampIn(ctx, g, log.Start)
			if err != nil {
				return -1, err
			}
			latest = max(latest, inRest)
		default:
			latest = max(latest, g.VisibleMaxTime)
		}
	}
	return latest, nil
}

// maxTimestampIn returns a segment's largest timestamp at or after the log start
// offset.
func (r Reader) maxTimestampIn(ctx context.Context, g segment.Segment, start int64) (int64, error) {
	latest, proven, err := r.maxTimestampFromIndex(g, start)
	if err != nil || proven {
		return latest, err
	}
	entry, err := r.IndexEntryAt(g, start)
	if err != nil {
		return -1, err
	}
	latest = -1
	for h, err := range r.headers(g, entry.Pos, g.VisibleSize) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return -1, err
		}
		// A batch that compaction has emptied still has the timestamp of its removed records.
		if h.Last < start || h.Size == record.HeaderSize {
			continue
		}
		if h.Base < start {
			h.MaxTime, err = r.maxTimestampOf(ctx, g, h, start)
			if err != nil {
				return -1, err
			}
		}
		latest = max(latest, h.MaxTime)
	}
	return latest, nil
}

// maxTimestampFromIndex returns a segment's largest timestamp. proven is true if its sparse index
// shows that a record at or after start has that timestamp, so that the segment need not be read.
// That is the case if the last index entry is at or after start, and all records before that entry
// have smaller timestamps.
func (r Reader) maxTimestampFromIndex(g segment.Segment, start int64) (latest int64, proven bool, err error) {
	e, err := r.IndexEntryAt(g, g.Next)
	return g.VisibleMaxTime, e.Offset >= start && e.MaxTime < g.VisibleMaxTime, err
}

// maxTimestampOf returns the largest timestamp at or after the log start offset,
// within the batch that contains that offset.
func (r Reader) maxTimestampOf(ctx context.Context, g segment.Segment, h positionedHeader, start int64) (int64, error) {
	found, ok, err := r.findInBatch(ctx, g, h, func(b record.Batch) (backend.Found, bool, error) {
		_, timestamp, ok, err := record.MaxTimeFrom(b, offsetsBelow(b, start))
		return backend.Found{Timestamp: timestamp}, ok, err
	})
	if err != nil || !ok {
		return -1, err
	}
	return found.Timestamp, nil
}
