package segment

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/record"
)

// Scanner reads the intact batches of a segment file and skips damaged bytes. In this file, a
// position counts bytes in the segment file, and an offset is a Kafka record offset.
type Scanner struct {
	BatchReader
	pos    int64 // position of the next batch
	offset int64 // expected base offset of the next batch
	end    int64 // exclusive upper bound of the offsets; math.MaxInt64 if unknown
	sparse bool  // compaction may have left gaps between batches
}

// Damage is a range of bytes without an intact batch.
type Damage struct {
	From, To int64 // positions
	// The range held the offsets from first to next−1. next is math.MaxInt64 if it is unknown.
	First, Next int64
	Cause       error
}

func (d *Damage) String() string {
	offsets := fmt.Sprintf("offsets %d to %d", d.First, d.Next-1)
	if d.Next == math.MaxInt64 {
		offsets = fmt.Sprintf("offsets from %d", d.First)
	}
	return fmt.Sprintf("bytes %d to %d are damaged (%s)", d.From, d.To-1, offsets)
}

// NewScanner returns a scanner for the first length bytes of in, the file of segment g. It starts
// at the batch that the index entry from points to, and accepts only offsets below end. The caller
// must call Release, which returns the read buffer to its pool.
func NewScanner(in io.ReaderAt, g *File, length int64, from schema.IndexEntry, end int64) *Scanner {
	return &Scanner{
		BatchReader: NewBatchReader(in, length),
		pos:         from.Pos, offset: from.Offset, end: end, sparse: g.Generation > 0,
	}
}

// Next returns the next intact batch, and the damage that precedes it, if any. At
// the end, b.Bytes is nil. The batch is valid only until the next read.
func (s *Scanner) Next() (b record.Batch, bad *Damage, err error) {
	if s.pos >= s.length || s.offset >= s.end {
		return b, nil, nil
	}
	if b, err = s.candidate(s.pos, s.sparse); IsInvalidBatch(err) {
		bad = &Damage{From: s.pos, First: s.offset, Next: s.end, Cause: err}
		b, s.pos, err = s.resume()
		if b.Bytes != nil {
			bad.Next = b.BaseOffset
		}
		bad.To = s.pos
	}
	if b.Bytes != nil {
		s.pos, s.offset = s.pos+int64(len(b.Bytes)), b.LastOffset()+1
	}
	return b, bad, err
}

// Pos returns the position of the next batch.
func (s *Scanner) Pos() int64 { return s.pos }

// IsInvalidBatch reports whether an error is about the bytes that were read, and not about reading them.
func IsInvalidBatch(err error) bool { return errors.Is(err, ErrDamaged) || errors.Is(err, ErrTorn) }

// maxGap bounds the offset gap that damage or compaction can leave. It rules
// out most random bytes before their CRC is computed.
const maxGap = 1 << 40

// candidate returns the batch at a position if it is intact and has the expected offsets. The
// offsets need their own check, because the CRC does not cover the base offset. gapAllowed means
// that the batch may begin above the expected offset, as it does after damage or compaction.
func (s *Scanner) candidate(pos int64, gapAllowed bool) (record.Batch, error) {
	h, err := s.Header(pos)
	if err != nil {
		return record.Batch{}, err
	}
	if gap := h.Base - s.offset; gap < 0 || gap > maxGap || gap > 0 && !gapAllowed || h.Last >= s.end {
		return record.Batch{}, errOffsets
	}
	return s.Batch(pos)
}

var errOffsets = fmt.Errorf("%w: offsets out of order", ErrDamaged)

// resume finds the first intact batch after the invalid one at s.pos, and its
// position. If there is none, it returns the end of the file as the position.
func (s *Scanner) resume() (record.Batch, int64, error) {
	h, err := s.Header(s.pos)
	if err != nil && !IsInvalidBatch(err) {
		return record.Batch{}, 0, err
	}
	validHeader := err == nil
	// First try the position at which the invalid batch ends according to its own header.
	if validHeader && s.pos+h.Size < s.length {
		if b, err := s.candidate(s.pos+h.Size, true); !IsInvalidBatch(err) { // true: allow a gap
			return b, s.pos + h.Size, err
		}
	}
	// Search for the next batch byte by byte. A record's value can itself contain a valid batch,
	// which must not be mistaken for part of the log. That matters if the invalid batch is torn,
	// meaning that its length reaches past the end of the file. A batch found inside a torn one is
	// accepted only if the torn batch's CRC matches the bytes up to that position, which proves that
	// only its length field was corrupt.
	torn := validHeader && h.Base == s.offset && s.pos+h.Size > s.length
	for pos := s.pos + record.HeaderSize; pos+record.HeaderSize <= s.length; pos++ {
		err := s.skipToMagic(&pos)
		if err == nil {
			_, err = s.candidate(pos, true)
		}
		if err == nil && torn {
			err = s.CheckCRC(s.pos, pos)
		}
		if err == nil {
			b, err := s.Batch(pos)
			return b, pos, err
		}
		if !IsInvalidBatch(err) {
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
func (s *Scanner) skipToMagic(pos *int64) error {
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

// HasZeroSector reports whether the damaged range looks like a lost write. It splits the range at
// sector boundaries, and looks for a piece that has only zeros. The first piece counts only if it
// is longer than five bytes, because the base offset that begins a batch has leading zeros anyway.
func (s *Scanner) HasZeroSector(bad *Damage) (bool, error) {
	for pos := bad.From; pos < bad.To; {
		b, err := s.bytes(pos, min(sectorSize-pos%sectorSize, bad.To-pos))
		if err != nil {
			return false, err
		}
		if (pos > bad.From || len(b) > 5) && !slices.ContainsFunc(b, func(c byte) bool { return c != 0 }) {
			return true, nil
		}
		pos += int64(len(b))
	}
	return false, nil
}

// HasLostPages reports whether the batches of a file from one position up to another are not intact, and look like a lost write.
func HasLostPages(in io.ReaderAt, from, to int64) (bool, error) {
	s := &Scanner{BatchReader: NewBatchReader(in, to)}
	defer s.Release()
	for pos := from; pos < to; {
		b, err := s.Batch(pos)
		if IsInvalidBatch(err) {
			return s.HasZeroSector(&Damage{From: pos, To: to})
		}
		if err != nil {
			return false, err
		}
		pos += int64(len(b.Bytes))
	}
	return false, nil
}
