package embedded

import (
	"encoding/binary"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/filerange"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
)

// This file serves large fetches without copying the records into memory. It returns a range: a
// position and a length in a segment file, with a separate file descriptor. The connection sends
// those bytes with sendfile. Whenever a range is not possible or not worthwhile, the Fetch handler
// falls back to Store.Read.

const (
	// minRange is the smallest read, in bytes, for which a range is cheaper than a copy.
	minRange = 128 << 10
	// minRangeBatch is the smallest average batch size for which a range is cheaper, because
	// checking each batch header takes a system call.
	minRangeBatch = 12 << 10
	// rangeLimitDivisor limits the descriptors of ranges to 1/rangeLimitDivisor of Config.OpenFiles.
	rangeLimitDivisor = 4
)

// ranges counts the open ranges of a store. The count is kept when the store reopens itself after a
// disk error, because connections may still be sending ranges.
type ranges struct {
	log  *zap.Logger
	open atomic.Int64
	// disabled is set once a range could not be sent. Later fetches use Store.Read, which can
	// report the cause to the client.
	disabled atomic.Bool
}

// read returns a range with whole batches from an offset on. It checks their headers as Store.Read
// does. ok is false if the caller must use Store.Read instead: after any error, for a small read,
// and for batches from before the store was opened, whose CRCs have to be verified.
func (r *ranges) read(p *partition, offset int64, maxBytes int) (b rangelog.Batches, ok bool) {
	// at is the position of the batch with that offset. Its segment is nil at the end of the log.
	at, bounds, err := p.seek(offset)
	g := at.segment
	// The first g.sizeAtOpen bytes of the segment were written before the store was opened.
	if err != nil || g == nil || at.pos < g.sizeAtOpen {
		return b, false
	}
	file, err := p.files.acquire(&g.slot, g.name, false) // false: open it read-only
	if err != nil {
		return b, false
	}
	defer file.release()
	b, size := at.checkHeaders(file, offset, int64(maxBytes))
	if size < minRange || !p.files.reserveRange() {
		return b, false
	}
	b.Range, err = filerange.New(file.Fd(), at.pos, int(size), func(failure error) { r.onClose(g, failure) })
	if err != nil {
		r.open.Add(-1) // undo reserveRange
		return b, false
	}
	// Remember where the range ends, so that the consumer's next fetch needs no search.
	p.cacheNextPosition(g, b.LastOffset+1, at.pos+size)
	b.Bounds = bounds
	return b, true
}

// checkHeaders returns the record count, last offset and total size of the whole batches that start
// at this position and fit in maxBytes. It also checks the header that follows them, which would
// reveal a corrupt length. The size is 0 if a range cannot be used: a header is invalid, the
// batches are too small, or a batch has no records, which the Fetch handler would have to remove
// from its response.
func (at readPosition) checkHeaders(file vfs.File, offset, maxBytes int64) (b rangelog.Batches, size int64) {
	buf := make([]byte, record.HeaderSize)
	for batches := int64(1); at.pos+size < at.limit; batches++ {
		if _, err := file.ReadAt(buf, at.pos+size); err != nil {
			return b, 0
		}
		h, err := parseHeader(buf)
		next := b.LastOffset + 1
		if size == 0 {
			next = h.base
		}
		// The first batch must be the one for the offset, and each later one must continue the offsets.
		if err != nil || size == 0 && !at.startsWith(h, offset) || !at.follows(h, next) || h.size > at.limit-at.pos-size {
			return b, 0
		}
		if size+h.size > maxBytes {
			break
		}
		// The record count is the last field of the header.
		records := int64(binary.BigEndian.Uint32(buf[record.HeaderSize-4:]))
		if size += h.size; size < batches*minRangeBatch || records == 0 {
			return b, 0
		}
		b.Records, b.LastOffset = b.Records+record.DataRecords(buf), h.last
	}
	return b, size
}

// reserveRange reserves a file descriptor for a new range, and reports whether it could. It fails
// if ranges already use their share of the descriptors, or if the store is at its limit on open
// files even after closing unused ones.
func (f *files) reserveRange() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ranges.open.Load() >= int64(f.limit/rangeLimitDivisor) || !f.evictUnused() {
		return false
	}
	f.ranges.open.Add(1)
	return true
}

// onClose is called when a range of segment g is closed. failure is the error from sending it, if
// any.
func (r *ranges) onClose(g *segment, failure error) {
	r.open.Add(-1)
	if failure != nil && r.disabled.CompareAndSwap(false, true) {
		r.log.Warn("sendfile failed; fetches copy records until the next restart", zap.String("file", g.name), errorField(failure))
	}
}
