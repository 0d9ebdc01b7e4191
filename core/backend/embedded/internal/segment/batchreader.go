package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"sync"

	"github.com/iggykafka/gateway/core/record"
)

// ErrTorn means that the file ends within a batch.
var ErrTorn = errors.New("the file ends within a record batch")

// BatchReader is a buffered reader of the batches in the first length bytes of a segment file. It
// can read at any position.
type BatchReader struct {
	in       io.ReaderAt
	length   int64
	buf      *[]byte
	bufStart int64 // position of the first byte in buf
	buffered int64 // number of valid bytes in buf
}

// ReadBufferSize is the size of a pooled buffer, and so the usual size of a read from the file.
const ReadBufferSize = 1 << 20

var readBuffers = sync.Pool{New: func() any {
	b := make([]byte, ReadBufferSize)
	return &b
}}

// NewBatchReader returns a reader with a pooled buffer. The caller must release it.
func NewBatchReader(in io.ReaderAt, length int64) BatchReader {
	return BatchReader{in: in, length: length, buf: readBuffers.Get().(*[]byte)}
}

// NewBatchReaderWith returns a reader that uses the caller's buffer.
func NewBatchReaderWith(in io.ReaderAt, length int64, buf *[]byte) BatchReader {
	return BatchReader{in: in, length: length, buf: buf}
}

// Release returns the buffer to the pool, unless it was enlarged for a large batch.
func (r *BatchReader) Release() {
	if len(*r.buf) == ReadBufferSize {
		readBuffers.Put(r.buf)
	}
}

// bytes returns n bytes at a position. They are valid until the next call.
func (r *BatchReader) bytes(pos, n int64) ([]byte, error) {
	if pos+n > r.length {
		return nil, ErrTorn
	}
	if pos < r.bufStart || pos+n > r.bufStart+r.buffered {
		if n > int64(len(*r.buf)) {
			grown := make([]byte, n)
			r.buf = &grown
		}
		// This reads ahead to fill the buffer. An error, such as an unreadable sector, is ignored
		// if the n requested bytes were read before it.
		got, err := r.in.ReadAt((*r.buf)[:min(int64(len(*r.buf)), r.length-pos)], pos)
		r.bufStart, r.buffered = pos, int64(got)
		if r.buffered < n {
			return nil, err
		}
	}
	return (*r.buf)[pos-r.bufStart:][:n], nil
}

// Header returns the batch header at a position. It returns ErrTorn or ErrDamaged if there is no
// valid header.
func (r *BatchReader) Header(pos int64) (Header, error) {
	head, err := r.bytes(pos, record.HeaderSize)
	if err != nil {
		return Header{}, err
	}
	return ParseHeader(head)
}

// Head returns the first n bytes of the batch at a position, or all of them if it has fewer. h is its header.
func (r *BatchReader) Head(pos int64, h Header, n int64) ([]byte, error) {
	return r.bytes(pos, min(h.Size, n))
}

// hugeBatch is the size above which a batch's CRC is checked piece by piece before the batch is
// read into memory. A corrupt length field could otherwise cause a huge allocation.
const hugeBatch = 16 << 20

// Batch returns the batch at a position, after checking its CRC. It returns ErrTorn or ErrDamaged
// if there is no valid batch.
func (r *BatchReader) Batch(pos int64) (record.Batch, error) {
	h, err := r.Header(pos)
	if err == nil && h.Size > hugeBatch {
		err = r.CheckCRC(pos, pos+h.Size)
	}
	if err != nil {
		return record.Batch{}, err
	}
	whole, err := r.bytes(pos, h.Size)
	if err != nil {
		return record.Batch{}, err
	}
	b, _, err := record.Parse(whole)
	if err != nil {
		return record.Batch{}, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if !b.ValidCRC() {
		return record.Batch{}, errCRC
	}
	return b, nil
}

var (
	errCRC     = fmt.Errorf("%w: CRC mismatch", ErrDamaged)
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// crcAt is the position of the 4-byte CRC in a batch. The CRC covers the rest of the batch.
const crcAt = 17

// CheckCRC checks the CRC of the batch at pos, assuming that the batch ends at position end,
// whatever its length field says. It returns errCRC for a mismatch.
func (r *BatchReader) CheckCRC(pos, end int64) error {
	if end > r.length {
		return ErrTorn
	}
	stored, err := r.bytes(pos+crcAt, 4)
	if err != nil {
		return err
	}
	want, sum := binary.BigEndian.Uint32(stored), uint32(0)
	for pos += crcAt + 4; pos < end; {
		if _, err := r.bytes(pos, 1); err != nil { // refills the buffer once it is used up
			return err
		}
		piece := (*r.buf)[pos-r.bufStart : min(r.buffered, end-r.bufStart)]
		sum = crc32.Update(sum, castagnoli, piece)
		pos += int64(len(piece))
	}
	if sum != want {
		return errCRC
	}
	return nil
}
