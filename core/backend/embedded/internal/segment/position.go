package segment

import "github.com/iggykafka/gateway/core/record"

// Position is the place of a batch in a segment. At the end of the log, it has no File.
type Position struct {
	Segment
	Pos int64
	// Exact is false if the batch must still be searched in the segment.
	Exact bool
	// LaterBytes is the number of readable bytes in later segments.
	LaterBytes int64
}

// StartsWith reports whether a batch can be the first of a read at an offset. The batch must
// contain the offset, unless the offset is in a gap before the segment, or in a gap that compaction
// has left in the segment. A segment's generation is above 0 once it has been rewritten.
func (at *Position) StartsWith(h Header, offset int64) bool {
	return h.Last >= offset && (at.Generation > 0 || h.Base <= max(offset, at.Base))
}

// Follows reports whether a batch with header h can come next, if the expected base offset is next.
// Only a segment that compaction has rewritten (generation > 0) may have gaps.
func (at *Position) Follows(h Header, next int64) bool {
	return h.Last < at.Next && (h.Base == next || h.Base > next && at.Generation > 0)
}

// WholeBatches returns the length of the whole, valid batches at the start of
// b, and the offset after them. next is the expected base offset of the first batch. An error means
// that an invalid batch follows the valid ones.
func (at *Position) WholeBatches(b []byte, next int64, checkCRC bool) (end, after int64, _ error) {
	for end+record.HeaderSize <= int64(len(b)) {
		h, err := ParseHeader(b[end:])
		if err != nil || !at.Follows(h, next) {
			return end, next, ErrDamaged
		}
		if end+h.Size > int64(len(b)) {
			break
		}
		if checkCRC && !ValidCRC(b[end:end+h.Size]) {
			return end, next, errCRC
		}
		end, next = end+h.Size, h.Last+1
	}
	return end, next, nil
}

// cursorCount is the number of sequential consumers per partition that can be
// served without an index lookup.
const cursorCount = 8

// cursor records that the batch for an offset begins at byte pos of a segment. Each read leaves a
// cursor where it ended, so that the consumer's next fetch can continue without a search.
type cursor struct {
	file   *File
	offset int64
	pos    int64
}

// cursors are the latest positions at which consumers will continue.
type cursors struct {
	all    [cursorCount]cursor
	oldest int
}

// find returns the cached position of an offset. c may be nil.
func (c *cursors) find(f *File, offset int64) (pos int64, ok bool) {
	if c == nil {
		return 0, false
	}
	for _, known := range &c.all {
		if known.file == f && known.offset == offset {
			return known.pos, true
		}
	}
	return 0, false
}

// add replaces the oldest cursor, unless the new one is known.
func (c *cursors) add(next cursor) {
	if _, known := c.find(next.file, next.offset); !known {
		c.all[c.oldest] = next
		c.oldest = (c.oldest + 1) % cursorCount
	}
}
