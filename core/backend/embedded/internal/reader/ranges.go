package reader

import (
	"encoding/binary"
	"sync"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
)

// This file serves large fetches without copying the records into the response. It returns a range: a position and a
// length in a segment file, with a separate file descriptor. The connection sends those bytes with sendfile. Whenever a
// range is not possible or not worthwhile, the Fetch handler falls back to Store.Read. It also does so with TLS, and if
// a plugin must see the records.
//
// Of recent batches, only the headers are read. Older ones are read whole, to check their CRCs, and the connection then
// sends the same pages of the page cache. That still saves the copy into the socket.
//
// A range keeps its file open, even a deleted one, until the response is sent. If the file cannot be
// read then, the connection is closed, and the client's next fetch gets the error from Store.Read.

const (
	// MinRange is the smallest read, in bytes, for which a range is cheaper than a copy.
	MinRange = 128 << 10
	// minRangeBatch is the smallest average size of recent batches for which a range is cheaper, because checking each
	// header takes a system call. That average leaves out smallBatches of them, such as transaction markers.
	minRangeBatch, smallBatches = 12 << 10, 4
	// blockSize is how much is read at a time to check CRCs. It fits into a processor's cache.
	blockSize = 256 << 10
)

var blocks = sync.Pool{New: func() any { return new([blockSize]byte) }}

// Range returns a range with whole batches from an offset on. It checks them as Store.Read does. ok is false if the
// caller must use Store.Read instead: after any error, and where a copy is cheaper.
func (r Reader) Range(req rangelog.Request) (_ rangelog.Batches, ok bool) {
	// at is the position of the batch with that offset. Its segment is nil at the end of the log.
	at, bounds, err := r.seek(req.Offset)
	if err != nil || at.File == nil || at.VisibleSize-at.Pos < MinRange {
		return rangelog.Batches{}, false
	}
	file, err := r.Cache.ForReading(at.File)
	if err != nil {
		return rangelog.Batches{}, false
	}
	defer file.Release()
	// Take the descriptor first, so that no CRCs are checked in vain if there is none.
	part, ok := r.Cache.NewRange(file.Handle, at.Pos, int64(req.MaxBytes))
	if !ok {
		return rangelog.Batches{}, false
	}
	b, size := checkBatches(at, file, req, !r.recent(at))
	if size < MinRange {
		part.Close()
		return rangelog.Batches{}, false
	}
	part.Truncate(int(size))
	// Remember where the range ends, so that the consumer's next fetch needs no search.
	r.Log.CachePosition(at.File, b.LastOffset+1, at.Pos+size)
	b.Range, b.Bounds = part, bounds
	return b, true
}

// checkBatches describes the whole batches that start at a position and fit in MaxBytes, and returns their total size.
// It also checks the header that follows them, which would reveal a corrupt length. The size is 0 if a range cannot be
// used: a batch is invalid or may be a gap, or recent batches are too small.
func checkBatches(at segment.Position, file volume.File, req rangelog.Request, checkCRC bool) (b rangelog.Batches, size int64) {
	block := blocks.Get().(*[blockSize]byte)
	defer blocks.Put(block)
	// The reader fills buf at each read. It stays small until a CRC is checked, because the first batch may not fit.
	buf := block[:rangelog.HeadSize]
	maxBytes := int64(req.MaxBytes)
	in := segment.NewBatchReaderWith(file, min(at.VisibleSize, at.Pos+maxBytes+record.HeaderSize), &buf)
	for batches := int64(1); at.Pos+size < at.VisibleSize; batches++ {
		pos := at.Pos + size
		h, err := in.Header(pos)
		next := b.LastOffset + 1
		if size == 0 {
			next = h.Base
		}
		// The first batch must be the one for the offset, and each later one must continue the offsets.
		if err != nil || size == 0 && !at.StartsWith(h, req.Offset) || !at.Follows(h, next) || h.Size > at.VisibleSize-pos {
			return b, 0
		}
		if size+h.Size > maxBytes {
			break
		}
		head, err := in.Head(pos, h, rangelog.HeadSize)
		if err != nil || mayBeGap(head, h, req.Offset) {
			return b, 0
		}
		size += h.Size
		b.Records += record.DataRecords(head)
		b.LastOffset = h.Last
		if req.Outline {
			b.Outline = rangelog.AppendOutline(b.Outline, head, h.Size)
		}
		if checkCRC {
			buf = block[:]
			if in.CheckCRC(pos, pos+h.Size) != nil {
				return b, 0
			}
		} else if size < (batches-smallBatches)*minRangeBatch {
			return b, 0
		}
	}
	return b, size
}

// mayBeGap reports whether a batch may have no record at or after an offset, because compaction has removed them. The
// Fetch handler has to remove or replace such a batch (see package gapmarker).
func mayBeGap(head []byte, h segment.Header, offset int64) bool {
	count := int64(binary.BigEndian.Uint32(head[record.HeaderSize-4:])) // the last field of the header
	return count == 0 || h.Base < offset && count <= h.Last-h.Base
}
