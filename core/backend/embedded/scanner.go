package embedded

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/iggykafka/gateway/core/record"
)

// scanner reads the intact batches of a segment file and skips damaged bytes. In this file, a
// position counts bytes in the segment file, and an offset is a Kafka record offset.
type scanner struct {
	batchReader
	pos    int64 // position of the next batch
	offset int64 // expected base offset of the next batch
	end    int64 // exclusive upper bound of the offsets; math.MaxInt64 if unknown
	sparse bool  // compaction may have left gaps between batches
}

// damage is a range of bytes without an intact batch.
type damage struct {
	from, to int64 // positions
	// The range held the offsets from first to next−1. next is math.MaxInt64 if it is unknown.
	first, next int64
	cause       error
}

func (d *damage) String() string {
	offsets := fmt.Sprintf("offsets %d to %d", d.first, d.next-1)
	if d.next == math.MaxInt64 {
		offsets = fmt.Sprintf("offsets from %d", d.first)
	}
	return fmt.Sprintf("bytes %d to %d are damaged (%s)", d.from, d.to-1, offsets)
}

// newScanner returns a scanner for the first length bytes of in, the file of segment g. It starts
// at the batch that the index entry from points to, and accepts only offsets below end. The caller
// must call release, which returns the read buffer to its pool.
func newScanner(in io.ReaderAt, g *segment, length int64, from indexEntry, end int64) *scanner {
	return &scanner{
		batchReader: batchReader{in: in, length: length, buf: readBuffers.Get().(*[]byte)},
		pos:         from.pos, offset: from.offset, end: end, sparse: g.generation > 0,
	}
}

// next returns the next intact batch, and the damage that precedes it, if any. At
// the end, b.Bytes is nil. The batch is valid only until the next read.
func (s *scanner) next() (b record.Batch, bad *damage, err error) {
	if s.pos >= s.length || s.offset >= s.end {
		return b, nil, nil
	}
	if b, err = s.candidate(s.pos, s.sparse); isInvalidBatch(err) {
		bad = &damage{from: s.pos, first: s.offset, next: s.end, cause: err}
		if b, s.pos, err = s.resume(); b.Bytes != nil {
			bad.next = b.BaseOffset
		}
		bad.to = s.pos
	}
	if b.Bytes != nil {
		s.pos, s.offset = s.pos+int64(len(b.Bytes)), b.LastOffset()+1
	}
	return b, bad, err
}

func isInvalidBatch(err error) bool { return errors.Is(err, errDamaged) || errors.Is(err, errTorn) }

// maxGap bounds the offset gap that damage or compaction can leave. It rules
// out most random bytes before their CRC is computed.
const maxGap = 1 << 40

// candidate returns the batch at a position if it is intact and has the expected offsets. The
// offsets need their own check, because the CRC does not cover the base offset. gapAllowed means
// that the batch may begin above the expected offset, as it does after damage or compaction.
func (s *scanner) candidate(pos int64, gapAllowed bool) (record.Batch, error) {
	h, err := s.header(pos)
	if err != nil {
		return record.Batch{}, err
	}
	if gap := h.base - s.offset; gap < 0 || gap > maxGap || gap > 0 && !gapAllowed || h.last >= s.end {
		return record.Batch{}, errOffsets
	}
	return s.batch(pos)
}

var errOffsets = fmt.Errorf("%w: offsets out of order", errDamaged)

// resume finds the first intact batch after the invalid one at s.pos, and its
// position. If there is none, it returns the end of the file as the position.
func (s *scanner) resume() (record.Batch, int64, error) {
	h, err := s.header(s.pos)
	if err != nil && !isInvalidBatch(err) {
		return record.Batch{}, 0, err
	}
	validHeader := err == nil
	// First try the position at which the invalid batch ends according to its own header.
	if validHeader && s.pos+h.size < s.length {
		if b, err := s.candidate(s.pos+h.size, true); !isInvalidBatch(err) { // true: allow a gap
			return b, s.pos + h.size, err
		}
	}
	// Search for the next batch byte by byte. A record's value can itself contain a valid batch,
	// which must not be mistaken for part of the log. That matters if the invalid batch is torn,
	// meaning that its length reaches past the end of the file. A batch found inside a torn one is
	// accepted only if the torn batch's CRC matches the bytes up to that position, which proves that
	// only its length field was corrupt.
	torn := validHeader && h.base == s.offset && s.pos+h.size > s.length
	for pos := s.pos + record.HeaderSize; pos+record.HeaderSize <= s.length; pos++ {
		err := s.skipToMagic(&pos)
		if err == nil {
			_, err = s.candidate(pos, true)
		}
		if err == nil && torn {
			err = s.checkCRC(s.pos, pos)
		}
		if err == nil {
			b, err := s.batch(pos)
			return b, pos, err
		}
		if !isInvalidBatch(err) {
			return record.Batch{}, 0, err
		}
	}
	return record.Batch{}, s.length, nil
}

// magicAt is where a batch has its magic byte, which is 2.
const magicAt = 16

// skipToMagic advances pos to the next position at which a batch could begin, judging by the magic
// byte. It looks at most one sector ahead. If it finds no magic byte, it advances pos past the
// positions that it has checked.
func (s *scanner) skipToMagic(pos *int64) error {
	b, err := s.bytes(*pos, min(sectorSize, s.length-*pos))
	if err != nil {
		return err
	}
	if i := bytes.IndexByte(b[magicAt:], 2); i >= 0 {
		*pos += int64(i)
	} else {
		*pos += int64(len(b) - magicAt)
	}
	return nil
}

// sectorSize is the smallest unit in which a disk loses writes.
const sectorSize = 512

// hasZeroSector reports whether the damaged range looks like a lost write. It splits the range at
// sector boundaries, and looks for a piece that has only zeros. The first piece counts only if it
// is longer than five bytes, because the base offset that begins a batch has leading zeros anyway.
func (s *scanner) hasZeroSector(bad *damage) (bool, error) {
	for pos := bad.from; pos < bad.to; {
		b, err := s.bytes(pos, min(sectorSize-pos%sectorSize, bad.to-pos))
		if err != nil {
			return false, err
		}
		if (pos > bad.from || len(b) > 5) && !slices.ContainsFunc(b, func(c byte) bool { return c != 0 }) {
			return true, nil
		}
		pos += int64(len(b))
	}
	return false, nil
}

// errLost is wrapped by the error for an offset that lies in damaged bytes.
var errLost = errors.New("its records are unreadable")

// findPositionWithCRCs is the slow path for finding the batch for an offset: it checks CRCs
// and skips damage. If the offset lies in damaged bytes, it returns errLost together with
// the position after them. at names the segment, and limits the bytes and offsets to search.
func (p *partition) findPositionWithCRCs(at readPosition, offset int64) (int64, error) {
	g := at.segment
	from, err := p.indexEntryAt(g, max(offset, g.base))
	if err != nil {
		return 0, err
	}
	file, err := p.files.acquire(&g.slot, g.name, false) // false: open it read-only
	if err != nil {
		return 0, p.readError(g, from.pos, err)
	}
	defer file.release()
	in := newScanner(file, g, at.limit, from, at.next)
	defer in.release()
	for {
		b, bad, err := in.next()
		switch {
		case err != nil:
			return 0, p.readError(g, in.pos, err)
		case bad != nil && offset < bad.next:
			return bad.to, p.readError(g, bad.from, fmt.Errorf("%v: %w: %w", bad, errLost, bad.cause))
		case b.Bytes == nil:
			return 0, p.readError(g, in.pos, errDamaged)
		case b.LastOffset() >= offset:
			return in.pos - int64(len(b.Bytes)), nil
		}
	}
}
