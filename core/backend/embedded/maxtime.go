package embedded

import (
	"cmp"
	"context"
	"errors"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
)

// This file finds the record with the largest timestamp, for ListOffsets with MAX_TIMESTAMP
// (KIP-734). Each segment knows its largest timestamp. DeleteRecords can move the log start offset
// into the middle of a segment or batch, however, and the deleted records must not count. That one
// segment may therefore have to be read.

// maxTimestampRecord returns the first record with the largest timestamp.
func (ts timeSearch) maxTimestampRecord(ctx context.Context) (backend.Found, error) {
	start, latest, err := ts.maxTimestamp(ctx)
	if err != nil {
		return notFound, err
	}
	// findTime passes each batch that reaches this timestamp to the callback, until the callback
	// reports a match. The first batch matches, unless its records with the timestamp were deleted
	// or compacted away.
	return ts.findTime(ctx, start, latest, func(b record.Batch) (backend.Found, bool, error) {
		if deletedOffsets := offsetsBelow(b, start); deletedOffsets > 0 {
			delta, timestamp, ok, err := record.MaxTimeFrom(b, deletedOffsets)
			return backend.Found{Offset: b.BaseOffset + int64(delta), Timestamp: timestamp}, ok && timestamp >= latest, err
		}
		delta, timestamp, err := record.MaxTime(b)
		return backend.Found{Offset: b.BaseOffset + int64(delta), Timestamp: timestamp}, b.Count > 0, err
	})
}

// maxTimestamp returns the log start offset and the largest timestamp at or after it.
func (ts timeSearch) maxTimestamp(ctx context.Context) (start, latest int64, err error) {
	for {
		var split *segment // the segment that the log start offset splits, if any
		latest = -1
		ts.p.mu.Lock()
		start, err = ts.p.start, ts.p.checkUsableLocked()
		for _, g := range ts.p.segments {
			switch {
			case ts.p.belowStart(g):
			case g.base < start:
				split = g
			default:
				latest = max(latest, g.visibleMaxTime)
			}
		}
		ts.p.mu.Unlock()
		if err != nil || split == nil {
			return start, latest, err
		}
		latestInSplit, err := ts.maxTimestampIn(ctx, split, start)
		if errors.Is(err, errSegmentDeleted) {
			continue // retention or compaction has removed the segment meanwhile
		}
		return start, max(latest, latestInSplit), err
	}
}

// maxTimestampIn returns a segment's largest timestamp at or after the log start
// offset.
func (ts timeSearch) maxTimestampIn(ctx context.Context, g *segment, start int64) (int64, error) {
	latest, proven, err := ts.maxTimestampFromIndex(g, start)
	if err != nil || proven {
		return latest, err
	}
	entry, err := ts.p.indexEntryAt(g, start)
	if err != nil {
		return -1, err
	}
	ts.p.mu.Lock()
	limit := g.visibleSize
	ts.p.mu.Unlock()
	latest = -1
	for h, err := range ts.p.headers(g, entry.pos, limit) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return -1, err
		}
		if h.last < start {
			continue
		}
		if h.base < start {
			if h.maxTime, err = ts.maxTimestampOf(g, h, start); err != nil {
				return -1, err
			}
		}
		latest = max(latest, h.maxTime)
	}
	return latest, nil
}

// maxTimestampFromIndex returns a segment's largest timestamp. proven is true if its sparse index
// shows that a record at or after start has that timestamp, so that the segment need not be read.
// That is the case if the last index entry is at or after start, and all records before that entry
// have smaller timestamps.
func (ts timeSearch) maxTimestampFromIndex(g *segment, start int64) (latest int64, proven bool, err error) {
	ts.p.mu.Lock()
	latest, next := g.visibleMaxTime, g.next
	ts.p.mu.Unlock()
	e, err := ts.p.indexEntryAt(g, next)
	return latest, e.offset >= start && e.maxTime < latest, err
}

// maxTimestampOf returns the largest timestamp at or after the log start offset,
// within the batch that contains that offset.
func (ts timeSearch) maxTimestampOf(g *segment, h positionedHeader, start int64) (int64, error) {
	b, err := ts.p.batchAt(g, h)
	if err != nil {
		return -1, err
	}
	_, timestamp, ok, err := record.MaxTimeFrom(b, offsetsBelow(b, start))
	if err != nil || !ok {
		return -1, ts.p.readError(g, h.pos, err)
	}
	return timestamp, nil
}
