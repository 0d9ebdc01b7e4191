package record

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
)

// source supplies the bytes of a batch's records. For an uncompressed batch, they are all in buf. For a
// compressed one, buf is refilled from a decompressor.
type source struct {
	buf  []byte // not read yet
	past int64  // the total number of bytes that fill has added to buf

	ctx context.Context // checked by every fill
	in  io.Reader       // nil: buf is all there is
	mem []byte          // what fill reads into
	end error           // why in gave no more
}

// pos returns the current position in the records. Only the difference between two results is meaningful.
func (s *source) pos() int64 { return s.past - int64(len(s.buf)) }

// fill appends more decompressed bytes to buf. It returns false at the end of the data or after an error,
// which is then in s.end.
func (s *source) fill() bool {
	if s.in == nil || s.end != nil {
		return false
	}
	if s.end = s.ctx.Err(); s.end != nil {
		return false
	}
	kept := copy(s.mem, s.buf)
	n := 0
	// A Reader may return 0 bytes without an error. Give up if it keeps doing so.
	for tries := 0; n == 0 && s.end == nil; tries++ {
		if tries == 100 {
			s.end = io.ErrNoProgress
			break
		}
		n, s.end = s.in.Read(s.mem[kept:])
	}
	s.past += int64(n)
	s.buf = s.mem[:kept+n]
	return n > 0
}

// done returns an error unless the data has ended. It reads to the end, so that a decompressor verifies its
// trailing checksum.
func (s *source) done() error {
	if len(s.buf) > 0 || s.fill() {
		return fmt.Errorf("%w: bytes after the last record", ErrInvalid)
	}
	if s.end != nil && s.end != io.EOF {
		return s.broken()
	}
	return nil
}

// broken returns the error for data that has ended inside a record.
func (s *source) broken() error {
	switch {
	case s.ctx != nil && s.ctx.Err() != nil:
		return s.ctx.Err()
	case s.end != nil && s.end != io.EOF:
		return fmt.Errorf("%w: %w", ErrInvalid, s.end)
	}
	return fmt.Errorf("%w: records end early", ErrInvalid)
}

// varint reads a zigzag varint of at most 64 bits.
func (s *source) varint() (int64, error) {
	if len(s.buf) > 0 && s.buf[0] < 0x80 {
		u := s.buf[0]
		s.buf = s.buf[1:]
		return int64(u>>1) ^ -int64(u&1), nil
	}
	return s.longVarint()
}

func (s *source) longVarint() (int64, error) {
	for {
		v, n := binary.Varint(s.buf)
		switch {
		case n > 0:
			s.buf = s.buf[n:]
			return v, nil
		case n < 0:
			return 0, fmt.Errorf("%w: a varint over 64 bits", ErrInvalid)
		case !s.fill():
			return 0, s.broken()
		}
	}
}

// int32 reads a zigzag varint that must fit 32 bits.
func (s *source) int32() (int32, error) {
	v, err := s.varint()
	if err == nil && v != int64(int32(v)) {
		err = fmt.Errorf("%w: a varint over 32 bits", ErrInvalid)
	}
	return int32(v), err
}

// skip passes over n bytes.
func (s *source) skip(n int64) error {
	for n > int64(len(s.buf)) {
		n -= int64(len(s.buf))
		s.buf = nil
		if !s.fill() {
			return s.broken()
		}
	}
	s.buf = s.buf[n:]
	return nil
}
