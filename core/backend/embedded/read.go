package embedded

import (
	"cmp"
	"errors"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
)

// This file is a partition's read path. seek (seek.go) finds the segment and byte position for an
// offset, and the functions here copy whole batches from there. Headers are always checked. CRCs
// are checked for batches that were written before the store was opened, and after any sign of
// damage.

// read returns whole batches from an offset on.
func (p *partition) read(r backend.Read) ([]byte, backend.Bounds, error) {
	for {
		at, bounds, err := p.seek(r.Offset)
		if err != nil || r.MaxBytes <= 0 && !r.AtLeastOne {
			return nil, bounds, err
		}
		if at.segment == nil {
			return readGap(r, bounds), bounds, nil
		}
		b, err := p.readFrom(at, r)
		if errors.Is(err, errSegmentDeleted) {
			continue // the segment was removed meanwhile: seek again
		}
		return b, bounds, err
	}
}

// readGap is the result of a read that finds no records at or after its offset. At the log end
// offset, it is empty. At a lower offset, such a read means that the file with the last records is
// missing. readGap then returns an empty batch, with leader epoch -1, that covers their offsets, so
// that the consumer moves past them.
func readGap(r backend.Read, bounds backend.Bounds) []byte {
	if r.Offset >= bounds.End || r.MaxBytes < record.HeaderSize && !r.AtLeastOne {
		return nil
	}
	return emptyBatch(r.Offset, bounds.End, -1).Bytes
}

// readFrom returns whole batches from a position, up to the first damaged one. It checks their CRCs
// if the position was already in the file when the store opened (sizeAtOpen).
func (p *partition) readFrom(at readPosition, r backend.Read) ([]byte, error) {
	b, err := p.readBatches(at, r, at.pos < at.segment.sizeAtOpen)
	if err == nil || errors.Is(err, errSegmentDeleted) {
		return b, err
	}
	// A header can look invalid because the preceding batch has a corrupt length.
	// Find the position again, and check all CRCs.
	if at.pos, err = p.findPositionWithCRCs(at, r.Offset); err != nil {
		return nil, err
	}
	if b, err = p.readBatches(at, r, true); err != nil && len(b) == 0 { // true: check CRCs
		return nil, p.readError(at.segment, at.pos, err)
	}
	return b, nil
}

// readBatches reads whole batches from a position, up to r.MaxBytes. That takes one read from the
// file, unless the first batch is larger than r.MaxBytes. After an error, it also returns the valid
// batches before the one that failed.
func (p *partition) readBatches(at readPosition, r backend.Read, checkCRC bool) ([]byte, error) {
	g := at.segment
	file, err := p.files.acquire(&g.slot, g.name, false) // false: open it read-only
	if err != nil {
		return nil, err
	}
	defer file.release()
	n := min(at.limit-at.pos, max(int64(r.MaxBytes), record.HeaderSize))
	b := slices.Grow(r.Buf[:0], int(n))[:n]
	got, err := file.ReadAt(b, at.pos)
	if got < record.HeaderSize {
		return nil, cmp.Or(err, errDamaged)
	}
	b = b[:got]
	first, batchErr := parseHeader(b)
	if batchErr != nil || first.size > at.limit-at.pos || !at.startsWith(first, r.Offset) {
		return nil, errDamaged
	}
	if first.size > int64(r.MaxBytes) && !r.AtLeastOne {
		return nil, nil
	}
	if first.size > n && err == nil {
		b = slices.Grow(b, int(first.size-n))[:first.size]
		if _, err := file.ReadAt(b[n:], at.pos+n); err != nil {
			return nil, err
		}
	}
	end, next, batchErr := at.wholeBatches(b, first.base, checkCRC)
	if err = cmp.Or(batchErr, err); err == nil {
		p.cacheNextPosition(g, next, at.pos+end)
	}
	return b[:end:end], err
}

// startsWith reports whether a batch can be the first of a read at an offset. The batch must
// contain the offset, unless the offset is in a gap before the segment, or in a gap that compaction
// has left in the segment. A segment's generation is above 0 once it has been rewritten.
func (at readPosition) startsWith(h header, offset int64) bool {
	return h.last >= offset && (at.segment.generation > 0 || h.base <= max(offset, at.segment.base))
}

// wholeBatches returns the length of the whole, valid batches at the start of
// b, and the offset after them. next is the expected base offset of the first batch. An error means
// that an invalid batch follows the valid ones.
func (at readPosition) wholeBatches(b []byte, next int64, checkCRC bool) (end, after int64, _ error) {
	for end+record.HeaderSize <= int64(len(b)) {
		h, err := parseHeader(b[end:])
		if err != nil || !at.follows(h, next) {
			return end, next, errDamaged
		}
		if end+h.size > int64(len(b)) {
			break
		}
		if checkCRC && !validCRC(b[end:end+h.size]) {
			return end, next, errCRC
		}
		end, next = end+h.size, h.last+1
	}
	return end, next, nil
}

// cacheNextPosition caches the position at which a reader will continue, so that its next read
// needs no search. The caller must not hold p.mu.
func (p *partition) cacheNextPosition(g *segment, offset, pos int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cacheCursor(cursor{g, offset, pos})
}

// available returns how many bytes there are to read from an offset on, up to limit.
func (p *partition) available(offset, limit int64) (int64, backend.Bounds, error) {
	at, bounds, err := p.seek(offset)
	if err != nil {
		return 0, bounds, err
	}
	if at.segment == nil && offset < bounds.End {
		at.laterBytes = record.HeaderSize // the size of the empty batch that readGap returns
	}
	return min(at.limit-at.pos+at.laterBytes, max(limit, 0)), bounds, nil
}
