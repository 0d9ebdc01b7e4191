package embedded

import (
	"errors"
	"fmt"
	"sort"

	"github.com/cockroachdb/pebble/v2"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
)

// This file translates an offset into a byte position in a segment file. It first tries the
// cursors, which cache where recent reads ended. Otherwise it looks up the nearest entry of the
// sparse index, and reads batch headers from there. "mu is held" means that the caller must hold
// partition.mu, which guards the state that readers use.

// readPosition is the position of a batch, with the limit up to which readers may read
// its segment.
type readPosition struct {
	segment *segment // nil: the end of the log
	pos     int64
	limit   int64
	next    int64 // the offset after the segment's last record
	// laterBytes is the number of readable bytes in later segments.
	laterBytes int64
}

// seek finds the batch that contains the offset, or else the first one after
// it.
func (p *partition) seek(offset int64) (readPosition, backend.Bounds, error) {
	at, exact, bounds, err := p.seekInMemory(offset)
	if err != nil || exact {
		return at, bounds, err
	}
	from, err := p.indexEntryAt(at.segment, offset)
	if err != nil {
		return at, bounds, err
	}
	if at.pos, err = p.walk(at, from, offset); err != nil && !errors.Is(err, errSegmentDeleted) {
		at.pos, err = p.findPositionWithCRCs(at, offset)
	}
	if errors.Is(err, errSegmentDeleted) {
		return p.seek(offset)
	}
	if err == nil {
		p.cacheNextPosition(at.segment, offset, at.pos)
	}
	return at, bounds, err
}

// seekInMemory finds the segment for an offset, using only the state in memory. exact is true if the
// result is final: at.pos is the position of the batch, or there is nothing to read. Otherwise the
// caller must search the segment.
func (p *partition) seekInMemory(offset int64) (at readPosition, exact bool, _ backend.Bounds, _ error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.checkUsableLocked(); err != nil {
		return at, false, backend.Bounds{}, err
	}
	bounds := p.bounds()
	if offset < p.start || offset > p.highWatermark {
		return at, false, bounds, backend.ErrOffsetOutOfRange
	}
	if offset == p.highWatermark || len(p.segments) == 0 {
		if g := p.last(); g != nil && g.next == offset {
			p.cacheCursor(cursor{g, offset, g.size})
		}
		return at, true, bounds, nil
	}
	i := p.segmentIndexFor(offset)
	if offset >= p.segments[i].next {
		i++ // the offset is in a gap after the segment
	}
	if i == len(p.segments) || p.segments[i].visibleSize == 0 {
		return at, true, bounds, nil
	}
	g := p.segments[i]
	at = readPosition{segment: g, limit: g.visibleSize, next: g.next, laterBytes: p.readableEnd() - (g.logPosition + g.visibleSize)}
	if c := p.cursor(g, offset); c != nil {
		at.pos = c.pos
		return at, true, bounds, nil
	}
	return at, offset <= g.base, bounds, nil
}

// readableEnd returns where the records that readers may see end, as a byte position in the whole log
// (see segment.logPosition); mu is held.
func (p *partition) readableEnd() int64 {
	for i := len(p.segments) - 1; i >= 0; i-- {
		if g := p.segments[i]; g.visibleSize > 0 || i == 0 {
			return g.logPosition + g.visibleSize
		}
	}
	return 0
}

// cursor returns the cached position of an offset in a segment, or nil; mu is held.
func (p *partition) cursor(g *segment, offset int64) *cursor {
	if p.cursors == nil {
		return nil
	}
	for i := range p.cursors {
		if c := &p.cursors[i]; c.segment == g && c.offset == offset && c.pos < g.visibleSize {
			return c
		}
	}
	return nil
}

// indexEntryAt returns the last index entry of a segment at or before an offset. The
// beginning of the segment counts as one.
func (p *partition) indexEntryAt(g *segment, offset int64) (indexEntry, error) {
	p.mu.Lock()
	if k := sort.Search(len(g.unsavedIndex), func(k int) bool { return g.unsavedIndex[k].offset > offset }); k > 0 {
		defer p.mu.Unlock()
		return g.unsavedIndex[k-1], nil
	}
	p.mu.Unlock()
	// All earlier entries are in the metadata store.
	e, err := p.storedIndexEntry(g.id(), offset)
	e.offset = max(e.offset, g.base)
	return e, err
}

// storedIndexEntry is indexEntryAt for the entries in the metadata. The zero entry stands
// for the beginning of the segment.
func (p *partition) storedIndexEntry(id segmentID, offset int64) (indexEntry, error) {
	it, err := p.meta.db.NewIter(&pebble.IterOptions{
		LowerBound: numberKey(keyIndex, p.topic.id, p.index, id.base),
		UpperBound: numberKey(keyIndex, p.topic.id, p.index, offset+1),
	})
	if err != nil {
		return indexEntry{}, storageError(err)
	}
	var e indexEntry
	if it.Last() {
		var entrySegment segmentID
		// The entry may belong to another segment or generation that covers the
		// same offsets.
		if entrySegment, e, err = decodeIndex(it.Key(), it.Value()); entrySegment != id {
			e = indexEntry{}
		}
	}
	if err := errors.Join(err, it.Error(), it.Close()); err != nil {
		return indexEntry{}, fmt.Errorf("%w: index of %s: %w", backend.ErrStorage, p.name(), err)
	}
	return e, nil
}

// walk reads batch headers, starting at an index entry, and returns the position of the batch that
// contains the offset, or else of the first one after it.
func (p *partition) walk(at readPosition, from indexEntry, offset int64) (int64, error) {
	next := from.offset
	for h, err := range p.headers(at.segment, from.pos, at.limit) {
		switch {
		case err != nil:
			return 0, err
		case !at.follows(h.header, next):
			return 0, errDamaged
		case h.last >= offset:
			return h.pos, nil
		}
		next = h.last + 1
	}
	return 0, errDamaged
}

// follows reports whether a batch with header h can come next, if the expected base offset is next.
// Only a segment that compaction has rewritten (generation > 0) may have gaps.
func (at readPosition) follows(h header, next int64) bool {
	return h.last < at.next && (h.base == next || h.base > next && at.segment.generation > 0)
}

func (p *partition) name() string { return fmt.Sprintf("topic %s partition %d", p.topic.name, p.index) }

// readError wraps a failed read in backend.ErrStorage, and logs the first one
// of each segment. If err is nil or errSegmentDeleted, it is returned unchanged.
func (p *partition) readError(g *segment, pos int64, err error) error {
	if err == nil || errors.Is(err, errSegmentDeleted) {
		return err
	}
	if g.errorLogged.CompareAndSwap(false, true) {
		p.logger().Error("segment file cannot be read: check the disk, then restore the file from a backup or run kafka-gateway storage repair",
			zap.String("file", g.name), zap.Int64("byte", pos), errorField(err))
	}
	return fmt.Errorf("%w: %s at byte %d: %w", backend.ErrStorage, g.name, pos, err)
}
