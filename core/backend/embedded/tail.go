package embedded

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"sync"

	"github.com/iggykafka/gateway/core/record"
)

// errTorn means that the file ends within a batch.
var errTorn = errors.New("the file ends within a record batch")

// batchReader is a buffered reader of the batches in the first length bytes of a segment file. It
// can read at any position.
type batchReader struct {
	in       io.ReaderAt
	length   int64
	buf      *[]byte
	bufStart int64 // position of the first byte in buf
	buffered int64 // number of valid bytes in buf
}

// readBufferSize is the size of a pooled buffer, and so the usual size of a read from the file.
const readBufferSize = 1 << 20

var readBuffers = sync.Pool{New: func() any {
	b := make([]byte, readBufferSize)
	return &b
}}

// release returns the buffer to the pool, unless it was enlarged for a large batch.
func (r *batchReader) release() {
	if len(*r.buf) == readBufferSize {
		readBuffers.Put(r.buf)
	}
}

// bytes returns n bytes at a position. They are valid until the next call.
func (r *batchReader) bytes(pos, n int64) ([]byte, error) {
	if pos+n > r.length {
		return nil, errTorn
	}
	if pos < r.bufStart || pos+n > r.bufStart+r.buffered {
		if n > int64(len(*r.buf)) {
			grown := make([]byte, n)
			r.buf = &grown
		}
		// This reads ahead to fill the buffer. An error, such as an unreadable sector, is ignored
		// if the n requested bytes were read before it.
		got, err := r.in.ReadAt((*r.buf)[:min(int64(len(*r.buf)), r.length-pos)], pos)
		if r.bufStart, r.buffered = pos, int64(got); r.buffered < n {
			return nil, err
		}
	}
	return (*r.buf)[pos-r.bufStart:][:n], nil
}

// header returns the batch header at a position. It returns errTorn or errDamaged if there is no
// valid header.
func (r *batchReader) header(pos int64) (header, error) {
	head, err := r.bytes(pos, record.HeaderSize)
	if err != nil {
		return header{}, err
	}
	return parseHeader(head)
}

// hugeBatch is the size above which a batch's CRC is checked piece by piece before the batch is
// read into memory. A corrupt length field could otherwise cause a huge allocation.
const hugeBatch = 16 << 20

// batch returns the batch at a position, after checking its CRC. It returns errTorn or errDamaged
// if there is no valid batch.
func (r *batchReader) batch(pos int64) (record.Batch, error) {
	h, err := r.header(pos)
	if err == nil && h.size > hugeBatch {
		err = r.checkCRC(pos, pos+h.size)
	}
	if err != nil {
		return record.Batch{}, err
	}
	whole, err := r.bytes(pos, h.size)
	if err != nil {
		return record.Batch{}, err
	}
	b, _, err := record.Parse(whole)
	if err != nil {
		return record.Batch{}, fmt.Errorf("%w: %w", errDamaged, err)
	}
	if !b.ValidCRC() {
		return record.Batch{}, errCRC
	}
	return b, nil
}

var (
	errCRC     = fmt.Errorf("%w: CRC mismatch", errDamaged)
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// crcAt is the position of the 4-byte CRC in a batch. The CRC covers the rest of the batch.
const crcAt = 17

// checkCRC checks the CRC of the batch at pos, assuming that the batch ends at position end,
// whatever its length field says. It returns errCRC for a mismatch.
func (r *batchReader) checkCRC(pos, end int64) error {
	if end > r.length {
		return errTorn
	}
	stored, err := r.bytes(pos+crcAt, 4)
	if err != nil {
		return err
	}
	want, sum := binary.BigEndian.Uint32(stored), uint32(0)
	for pos += crcAt + 4; pos < end; pos += readBufferSize {
		b, err := r.bytes(pos, min(readBufferSize, end-pos))
		if err != nil {
			return err
		}
		sum = crc32.Update(sum, castagnoli, b)
	}
	if sum != want {
		return errCRC
	}
	return nil
}
