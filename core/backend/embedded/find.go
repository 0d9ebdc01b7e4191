package embedded

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sort"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
)

// This file finds the first record at or after a timestamp, for ListOffsets. It skips segments by
// their largest timestamp, uses the sparse index to skip ahead within a segment, and then reads
// batch headers. Timestamps are in milliseconds since the Unix epoch.

var notFound = backend.Found{Offset: -1, Timestamp: -1}

// timeSearch looks up the records of a partition by timestamp. It changes nothing.
type timeSearch struct{ p *partition }

// first returns the first record whose timestamp is at least ms.
func (ts timeSearch) first(ctx context.Context, ms int64) (backend.Found, error) {
	ts.p.mu.Lock()
	start := ts.p.start
	ts.p.mu.Unlock()
	return ts.findTime(ctx, start, ms, func(b record.Batch) (backend.Found, bool, error) {
		delta, timestamp, ok, err := record.FindTimeFrom(b, offsetsBelow(b, start), ms)
		return backend.Found{Offset: b.BaseOffset + int64(delta), Timestamp: timestamp}, ok, err
	})
}

// offsetsBelow returns how many of a batch's offsets are below the log start
// offset.
func offsetsBelow(b record.Batch, start int64) int32 { return int32(max(0, start-b.BaseOffset)) }

// findTime calls match for each batch whose largest timestamp is at least ms,
// beginning at start, the log start offset, and returns the first match.
func (ts timeSearch) findTime(ctx context.Context, start, ms int64, match func(record.Batch) (backend.Found, bool, error)) (backend.Found, error) {
	ts.p.mu.Lock()
	end := ts.p.next
	ts.p.mu.Unlock()
	for offset := start; ; {
		seg, next, err := ts.segmentFrom(offset)
		if err != nil || seg == nil || seg.base >= end {
			return notFound, err
		}
		found, ok, err := ts.findInSegment(ctx, seg, start, ms, match)
		if errors.Is(err, errSegmentDeleted) {
			continue // retention or compaction has removed the segment meanwhile
		}
		if err != nil || ok {
			return found, err
		}
		offset = next
	}
}

// segmentFrom returns the first segment that ends after an offset, and that
// segment's end offset. The segment is nil if there is none.
func (ts timeSearch) segmentFrom(offset int64) (seg *segment, next int64, err error) {
	ts.p.mu.Lock()
	defer ts.p.mu.Unlock()
	i := sort.Search(len(ts.p.segments), func(i int) bool { return ts.p.segments[i].next > offset })
	if err := ts.p.checkUsableLocked(); err != nil || i == len(ts.p.segments) {
		return nil, 0, err
	}
	seg = ts.p.segments[i]
	return seg, seg.next, nil
}

// findInSegment is findTime for one segment. Its boolean result says whether there was a match.
func (ts timeSearch) findInSegment(ctx context.Context, seg *segment, start, ms int64, match func(record.Batch) (backend.Found, bool, error)) (backend.Found, bool, error) {
	ts.p.mu.Lock()
	// Search only the part of the segment that readers may see.
	latest, limit, next, unsaved := seg.visibleMaxTime, seg.visibleSize, seg.next, slices.Clone(seg.unsavedIndex)
	ts.p.mu.Unlock()
	if limit == 0 || latest < ms {
		return notFound, false, nil
	}
	fromPos, err := ts.startPosition(seg.id(), next, ms, unsaved)
	if err != nil {
		return notFound, false, err
	}
	if start > seg.base { // the log starts inside this segment, so skip ahead to that offset
		entry, err := ts.p.indexEntryAt(seg, start)
		if err != nil {
			return notFound, false, err
		}
		fromPos = max(fromPos, entry.pos)
	}
	for h, err := range ts.p.headers(seg, fromPos, limit) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return notFound, false, err
		}
		if h.maxTime < ms || h.last < start {
			continue
		}
		b, err := ts.p.batchAt(seg, h)
		if err != nil {
			return notFound, false, err
		}
		found, ok, err := match(b)
		if err != nil {
			return notFound, false, ts.p.readError(seg, h.pos, err)
		}
		if ok {
			return found, true, nil
		}
	}
	return notFound, false, nil
}

// errStopScan ends a scan early.
var errStopScan = errors.New("enough")

// startPosition returns the byte position in a segment at which the search for the timestamp ms begins.
// That is the position of the last index entry before which all timestamps are smaller than ms.
// next is the segment's end offset. unsaved holds the segment's index entries that are not yet in the
// metadata store.
func (ts timeSearch) startPosition(id segmentID, next, ms int64, unsaved []indexEntry) (int64, error) {
	var pos int64
	err := ts.p.meta.scanRange(
		numberKey(keyIndex, ts.p.topic.id, ts.p.index, id.base), numberKey(keyIndex, ts.p.topic.id, ts.p.index, next),
		func(key, value []byte) error {
			entrySegment, e, err := decodeIndex(key, value)
			// e.maxTime is the segment's largest timestamp before the entry's position.
			if err == nil && (e.maxTime >= ms || entrySegment != id) {
				return errStopScan
			}
			pos = e.pos
			return err
		})
	if errors.Is(err, errStopScan) {
		return pos, nil
	}
	for _, e := range unsaved {
		if err != nil || e.maxTime >= ms {
			break
		}
		pos = e.pos
	}
	return pos, err
}
