package reader

import (
	"encoding/binary"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
)

// This file serves large fetches without copying the records into memory. It returns a range: a
// position and a length in a segment file, with a separate file descriptor. The connection sends
// those bytes with sendfile. Whenever a range is not possible or not worthwhile, the Fetch handler
// falls back to Store.Read. It also does so with TLS, if a plugin must see the records, and if
// read_committed has to inspect them.
//
// A range keeps its file open, even a deleted one, until the response is sent. If the file cannot be
// read then, the connection is closed, and the client's next fetch gets the error from Store.Read.

const (
	// MinRange is the smallest read, in bytes, for which a range is cheaper than a copy.
	MinRange = 128 << 10
	// minRangeBatch is the smallest average batch size for which a range is cheaper, because
	// checking each batch header takes a system call.
	minRangeBatch = 12 << 10
)

// Range returns a range with whole batches from an offset on. It checks their headers as Store.Read
// does. ok is false if the caller must use Store.Read instead: after any error, for a small read,
// and for batches that are not recent, whose CRCs have to be verified.
func (r Reader) Range(offset int64, maxBytes int) (b rangelog.Batches, ok bool) {
	// at is the position of the batch with that offset. Its segment is nil at the end of the log.
	at, bounds, err := r.seek(offset)
	g := at.Segment
	if err != nil || g.File == nil || !r.recent(at) {
		return b, false
	}
	file, err := r.Cache.ForReading(g.File)
	if err != nil {
		return b, false
	}
	defer file.Release()
	b, size := checkHeaders(at, file, offset, int64(maxBytes))
	if size < MinRange {
		return b, false
	}
	b.Range, ok = r.Cache.NewRange(file.Handle, at.Pos, size)
	if !ok {
		return b, false
	}
	// Remember where the range ends, so that the consumer's next fetch needs no search.
	r.Log.CachePosition(g.File, b.LastOffset+1, at.Pos+size)
	b.Bounds = bounds
	return b, true
}

// checkHeaders returns the record count, last offset and total size of the whole batches that start
// at a position and fit in MaxBytes. It also checks the header that follows them, which would
// reveal a corrupt length. The size is 0 if a range cannot be used: a header is invalid, the
// batches are too small, or a batch has no records, which the Fetch handler would have to remove
// from its response.
func checkHeaders(at segment.Position, file volume.File, offset, maxBytes int64) (b rangelog.Batches, size int64) {
	buf := make([]byte, record.HeaderSize)
	for batches := int64(1); at.Pos+size < at.VisibleSize; batches++ {
		if _, err := file.ReadAt(buf, at.Pos+size); err != nil {
			return b, 0
		}
		h, err := segment.ParseHeader(buf)
		next := b.LastOffset + 1
		if size == 0 {
			next = h.Base
		}
		// The first batch must be the one for the offset, and each later one must continue the offsets.
		if err != nil || size == 0 && !at.StartsWith(h, offset) || !at.Follows(h, next) || h.Size > at.VisibleSize-at.Pos-size {
			return b, 0
		}
		if size+h.Size > maxBytes {
			break
		}
		// The record count is the last field of the header.
		records := int64(binary.BigEndian.Uint32(buf[record.HeaderSize-4:]))
		size += h.Size
		if size < batches*minRangeBatch || records == 0 {
			return b, 0
		}
		b.Records += record.DataRecords(buf)
		b.LastOffset = h.Last
	}
	return b, size
}
